package console

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"raftmq/fsm/settings"
	"raftmq/transport/adminclient"
	"raftmq/transport/auth"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// refusal is an error with its HTTP status.
type refusal struct {
	status int
	text   string
}

func (e *refusal) Error() string { return e.text }

func refuse(status int, format string, args ...any) error {
	return &refusal{status, fmt.Sprintf(format, args...)}
}

// statusOf turns errors into HTTP statuses.
func statusOf(err error) int {
	var own *refusal
	var answered *client.ResponseError
	var declined *client.Refusal
	switch {
	case errors.As(err, &own):
		return own.status
	case errors.Is(err, adminclient.ErrNoTopic), errors.Is(err, adminclient.ErrNoGroup),
		errors.Is(err, adminclient.ErrNoMessage), errors.Is(err, adminclient.ErrNoLiteTopic),
		errors.Is(err, adminclient.ErrNoQueue), errors.Is(err, adminclient.ErrNoTransaction):
		return http.StatusNotFound
	case errors.Is(err, client.ErrNoLeader), errors.Is(err, auth.ErrCatchingUp):
		return http.StatusServiceUnavailable
	case errors.As(err, &answered) && answered.Code == remoting.ResponseInvalidParameter,
		errors.Is(err, adminclient.ErrCursor):
		return http.StatusBadRequest
	case errors.Is(err, adminclient.ErrTopicExists), errors.As(err, new(*settings.Error)),
		errors.Is(err, adminclient.ErrOldNode), errors.Is(err, adminclient.ErrNeedsPause),
		errors.Is(err, adminclient.ErrPlacement), errors.As(err, &answered), errors.As(err, &declined):
		return http.StatusConflict
	}
	return http.StatusBadGateway
}

func writeError(w http.ResponseWriter, err error) {
	if remark, denied := deniedBy(err); denied {
		err = refuse(http.StatusForbidden, "%s", remark)
	}
	status := statusOf(err)
	if status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Bearer realm="raftmq"`)
	}
	writeAnswer(w, status, errorResponse{err.Error()})
}

// errorResponse is the body of every status but 200.
type errorResponse struct {
	Error string `json:"error" doc:"What is wrong, for people. Programs should decide by the status."`
}

// deletion names what a request has deleted.
type deletion struct {
	Deleted string `json:"deleted"`
}

// download is an answer that is sent as it is, and that no browser displays.
type download string

// writeAnswer ignores the error of a caller that has disconnected.
func writeAnswer(w http.ResponseWriter, status int, answer any) {
	if content, ok := answer.(download); ok {
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Content-Disposition", "attachment")
		allowForTransfer(w, len(content))
		_, _ = io.WriteString(w, string(content))
		return
	}
	text, err := json.Marshal(answer)
	if err != nil {
		writeError(w, refuse(http.StatusInternalServerError, "encode answer: %v", err))
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	allowForTransfer(w, len(text))
	_, _ = w.Write(append(text, '\n'))
}

// allowForTransfer gives a large response the time that it needs on a slow link.
func allowForTransfer(w http.ResponseWriter, bytes int) {
	deadline := time.Now().Add(4*answerTime + remoting.TransferTime(bytes))
	_ = http.NewResponseController(w).SetWriteDeadline(deadline) // It fails only if the write does.
}
