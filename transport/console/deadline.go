package console

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"
)

// A browser cannot withdraw a request, so a change that it has given up can arrive when a network partition ends. The
// page therefore says until when it waits. Both headers count milliseconds since 1970 on the node's clock, so the
// browser's clock may be wrong.
const (
	// timeHeader of a response says when the response was written.
	timeHeader = "Raftmq-Time"
	// deadlineHeader of a request says when its caller gives up.
	deadlineHeader = "Raftmq-Deadline"
)

var errDeadline = errors.New("the request's deadline has passed")

func tellTime(w http.ResponseWriter) {
	w.Header().Set(timeHeader, strconv.FormatInt(time.Now().UnixMilli(), 10))
}

// withDeadline returns a context that ends with errDeadline when the caller gives up. It refuses a request that arrives
// after that time.
func withDeadline(r *http.Request) (context.Context, context.CancelFunc, error) {
	text := r.Header.Get(deadlineHeader)
	if text == "" {
		return r.Context(), func() {}, nil
	}
	millis, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return nil, nil, refuse(http.StatusBadRequest, "the header %s is %q; allowed: milliseconds since 1970",
			deadlineHeader, text)
	}
	deadline := time.UnixMilli(millis)
	if late := time.Since(deadline); late > 0 {
		return nil, nil, refuse(http.StatusPreconditionFailed,
			"the request arrived %v after its deadline, so nothing was done; try again", late.Round(time.Millisecond))
	}
	ctx, cancel := context.WithDeadlineCause(r.Context(), deadline, errDeadline)
	return ctx, cancel, nil
}
