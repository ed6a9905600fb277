package console

import (
	"net/http"
	"strconv"
	"time"
)

// A browser cannot withdraw a request, so a change that it has given up can arrive when a network partition ends. The
// page therefore says until when it waits. Both headers count milliseconds since 1970 on the node's clock, so the
// browser's clock may be wrong.
const (
	// timeHeader of a response says when the request has arrived.
	timeHeader = "Raftmq-Time"
	// deadlineHeader of a request says when its caller gives up.
	deadlineHeader = "Raftmq-Deadline"
)

// checkDeadline refuses a request that arrives after its caller has given up.
func checkDeadline(r *http.Request, now time.Time) error {
	text := r.Header.Get(deadlineHeader)
	if text == "" {
		return nil
	}
	millis, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return refuse(http.StatusBadRequest, "the header %s is %q; allowed: milliseconds since 1970", deadlineHeader,
			text)
	}
	if millis < now.UnixMilli() {
		return refuse(http.StatusPreconditionFailed, "the request arrived %v after its deadline, so nothing was done; "+
			"try again", now.Sub(time.UnixMilli(millis)).Round(time.Millisecond))
	}
	return nil
}
