package console

import (
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestARequestAfterItsDeadlineIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := detached(t, Config{TrustLoopback: true})
		now := time.Now().UnixMilli()
		for _, tc := range []struct {
			deadline string
			status   int
			text     string
		}{
			{strconv.FormatInt(now-1500, 10), http.StatusPreconditionFailed, "arrived 1.5s after its deadline"},
			{"soon", http.StatusBadRequest, "allowed: milliseconds since 1970"},
			{strconv.FormatInt(now+1000, 10), http.StatusServiceUnavailable, "the request's deadline has passed"},
			{strconv.FormatInt(now+9000, 10), http.StatusServiceUnavailable, "knows no leader"},
		} {
			r := local("POST", "/v1/topics/orders/purge", "{}")
			r.Header.Set(deadlineHeader, tc.deadline)
			w := answerTo(c, r)
			if w.Code != tc.status || !strings.Contains(w.Body.String(), tc.text) {
				t.Errorf("deadline %s: %d %s, want %d with %q", tc.deadline, w.Code, w.Body, tc.status, tc.text)
			}
			if got := w.Header().Get(timeHeader); got != strconv.FormatInt(time.Now().UnixMilli(), 10) {
				t.Errorf("deadline %s: the time is %q at %v", tc.deadline, got, time.Now())
			}
		}
	})
}
