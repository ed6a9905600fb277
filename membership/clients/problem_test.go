package clients

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestProblems: mistakes are found when both sides have repeated themselves, and what only looks like one is not.
func TestProblems(t *testing.T) {
	type step struct {
		after int // seconds
		conn  uint64
		id    string
		subs  string // "topic=expression,…"; "close" ends the connection
	}
	tests := []struct {
		name  string
		model string
		kind  string
		steps []step
		want  []string // what the one problem says; none: no problem
	}{
		{name: "two processes with one id", steps: []step{{0, 1, "c", "T=*"}, {1, 2, "c", "T=*"}, {30, 1, "c", "T=*"},
			{0, 2, "c", "T=*"}, {30, 1, "c", "T=*"}, {0, 2, "c", "T=*"}}, want: []string{"same client id c", "twice"}},
		{name: "one id, broadcasting", model: Broadcasting, steps: []step{{0, 1, "c", "T=*"}, {1, 2, "c", "T=*"},
			{60, 1, "c", "T=*"}, {0, 2, "c", "T=*"}, {30, 1, "c", "T=*"}}},
		{name: "a client comes back before its old connection is gone", steps: []step{{0, 1, "c", "T=*"},
			{30, 1, "c", "T=*"}, {1, 2, "c", "T=*"}, {30, 2, "c", "T=*"}, {30, 2, "c", "T=*"}}},
		{
			name: "one client on two connections until its next route",
			steps: []step{{0, 1, "c", "T=*"}, {1, 2, "c", "T=*"},
				{29, 1, "c", "T=*"}, {0, 2, "c", "T=*"}, {30, 2, "c", "T=*"}, {30, 2, "c", "T=*"}},
		},
		{
			name:  "other tags",
			steps: []step{{0, 1, "a", "T=A"}, {1, 2, "b", "T=B"}, {30, 1, "a", "T=A"}, {0, 2, "b", "T=B"}},
			want:  []string{"a has T (A)", "b has T (B)", "skipped"},
		},
		{name: "another topic", steps: []step{{0, 1, "a", "T=*"}, {1, 2, "b", "T=*,U=*"}, {30, 1, "a", "T=*"},
			{0, 2, "b", "T=*,U=*"}}, want: []string{"a has T (*)", "b has T (*), U (*)"}},
		{
			name: "the same in another order",
			steps: []step{{0, 1, "a", "T=A||B,U="}, {1, 2, "b", "U=*,T=B||A,%RETRY%g=*"},
				{30, 1, "a", "T=A||B,U="}, {0, 2, "b", "U=*,T=B||A"}},
		},
		{
			name: "all change their subscription",
			steps: []step{{0, 1, "a", "T=A"}, {0, 2, "b", "T=A"}, {30, 1, "a", "T=A"},
				{0, 2, "b", "T=A"}, {5, 1, "a", "T=B"}, {1, 2, "b", "T=B"}, {30, 1, "a", "T=B"}},
		},
		{name: "the other one has left", steps: []step{{0, 1, "a", "T=A"}, {1, 2, "b", "T=B"}, {30, 1, "a", "T=A"},
			{0, 2, "b", "T=B"}, {0, 1, "a", "close"}}},
		{name: "pull consumers", kind: "CONSUME_ACTIVELY", steps: []step{{0, 1, "a", "T=A"}, {1, 2, "b", "U=B"},
			{30, 1, "a", "T=A"}, {0, 2, "b", "U=B"}}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r, now, _ := newTestRegistry()
			for _, s := range tt.steps {
				now.at = now.at.Add(time.Duration(s.after) * time.Second)
				if s.subs == "close" {
					r.CloseConn(s.conn)
					continue
				}
				h := beat(s.conn, s.id, "g")
				c := &h.Consumers[0]
				c.Type, c.Model = Passively, Clustering
				if tt.kind != "" {
					c.Type = tt.kind
				}
				if tt.model != "" {
					c.Model = tt.model
				}
				for part := range strings.SplitSeq(s.subs, ",") {
					topic, expression, _ := strings.Cut(part, "=")
					one := &Subscription{Topic: topic, SubString: expression}
					if strings.Contains(expression, "||") {
						one.Tags = strings.Split(expression, "||")
					}
					c.Subscriptions = append(c.Subscriptions, one)
				}
				r.Heartbeat(h)
			}
			got := r.Problems()
			if len(tt.want) == 0 {
				if len(got) != 0 {
					t.Errorf("found %v", got)
				}
				return
			}
			if len(got) != 1 || got[0].Group != "g" {
				t.Fatalf("found %v", got)
			}
			for _, want := range tt.want {
				if !strings.Contains(got[0].Text, want) {
					t.Errorf("%s lacks %q", fmt.Sprint(got[0]), want)
				}
			}
		})
	}
}
