package console

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/scripts/testkit/fakecluster"
	"raftmq/transport/api"
)

// withSilentGroup returns a console whose broker group b is silent. Unless b is down, it responds again once the
// console has asked whether b is down, as after an election.
func withSilentGroup(t *testing.T, down bool) *Console {
	silence, end := context.WithCancel(t.Context())
	t.Cleanup(end)
	var mu sync.Mutex
	questions := 0
	script := fakecluster.Script{
		api.ListTopics.Code: func(broker string, _ []byte) any {
			if broker == "b" {
				<-silence.Done()
			}
			return api.TopicPage{Topics: []api.TopicSummary{{Topic: "on-" + broker}}}
		},
		api.GetPlacement.Code: func(broker string, _ []byte) any {
			if broker == "b" {
				<-silence.Done()
			}
			mu.Lock()
			defer mu.Unlock()
			questions++
			if questions > 2 && !down { // The first request is the probe of broker group a.
				end()
			}
			return api.Placement{From: broker, BrokerGroups: []api.BrokerGroupUse{{Name: "a"}, {Name: "b", Down: down}}}
		},
	}
	c := detached(t, Config{TrustLoopback: true, ClientAddr: fakecluster.Scripted(t, script, "a", "b")})
	c.cfg.KnowsLeader = func() bool { return true }
	return c
}

func TestOnlyABrokerGroupThatIsDownIsLeftOut(t *testing.T) {
	t.Parallel()
	for down, missing := range map[bool]string{true: "b", false: ""} {
		r := local("GET", "/v1/topics", "")
		r.Header.Set(partialHeader, "true")
		w := answerTo(withSilentGroup(t, down), r)
		body := w.Body.String()
		if w.Header().Get(missingHeader) != missing || !strings.Contains(body, "on-a") ||
			strings.Contains(body, "on-b") == down {
			t.Errorf("down %t: %d %v %s", down, w.Code, w.Header(), body)
		}
	}
}

func TestNoPartialResponseUnlessItIsAccepted(t *testing.T) {
	t.Parallel()
	r := local("GET", "/v1/topics", "")
	ctx, cancel := context.WithTimeout(r.Context(), time.Second)
	defer cancel()
	if w := answerTo(withSilentGroup(t, true), r.WithContext(ctx)); w.Code != http.StatusServiceUnavailable {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}
