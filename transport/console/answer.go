package console

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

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
		errors.Is(err, adminclient.ErrNoMessage),
		errors.Is(err, adminclient.ErrNoQueue), errors.Is(err, adminclient.ErrNoTransaction):
		return http.StatusNotFound
	case errors.Is(err, client.ErrNoLeader), errors.Is(err, auth.ErrCatchingUp):
		return http.StatusServiceUnavailable
	case errors.As(err, &answered) && answered.Code == remoting.ResponseInvalidParameter,
		errors.Is(err, adminclient.ErrCursor):
		return http.StatusBadRequest
	case errors.Is(err, adminclient.ErrTopicExists), errors.Is(err, adminclient.ErrHidden),
		errors.Is(err, adminclient.ErrOldNode),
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
	writeAnswer(w, status, map[string]string{"error": err.Error()})
}

// download is an answer that is sent as it is, and that no browser displays.
type download string

// writeAnswer ignores the error of a caller that has disconnected.
func writeAnswer(w http.ResponseWriter, status int, answer any) {
	if content, ok := answer.(download); ok {
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Content-Disposition", "attachment")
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
	_, _ = w.Write(append(text, '\n'))
}

// page is a part of a list. Next, if there is more, is the parameter "after" of the request for it.
type page[T any] struct {
	Items []T    `json:"items"`
	Next  string `json:"next,omitempty"`
}

func pageOf[T any](items []T, more bool, cursor func(T) string) page[T] {
	p := page[T]{Items: append([]T{}, items...)} // not nil, which is no list in JSON
	if more && len(items) > 0 {
		p.Next = cursor(items[len(items)-1])
	}
	return p
}

// pageFrom is the page of a list that begins at a position. Its cursor is the next position.
func pageFrom[T any](items []T, skip int, more bool) page[T] {
	return pageOf(items[min(skip, len(items)):], more, func(T) string { return fmt.Sprint(len(items)) })
}
