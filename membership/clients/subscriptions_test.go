package clients

import (
	"testing"
	"time"
)

func TestNothingOutlivesTheMemberThatAnnouncedIt(t *testing.T) {
	for name, leave := range map[string]func(*Registry){
		"unregistered": func(r *Registry) { r.Unregister(2, "", "g") },
		"closed":       func(r *Registry) { r.CloseConn(2) },
		"expired":      (*Registry).Expire,
		"dropped": func(r *Registry) {
			r.DropConsumers(func(_ string, topics []string, _ Client) bool { return len(topics) == 2 })
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, clock, _ := newTestRegistry()
			wide := &Subscription{Topic: "T", SubString: "A||B", Version: 1}
			r.Heartbeat(beat(1, "stays", "g", wide))
			visit := beat(2, "leaves", "g", &Subscription{Topic: "T", SubString: "A", Version: 2}, sub("U", 2))
			visit.Consumers[0].Model = Broadcasting
			r.Heartbeat(visit)
			r.Resubscribe("g", 2, &Subscription{Topic: "T", SubString: "C", Version: 3})
			clock.at = clock.at.Add(Expiry + time.Second)
			r.NoteRequest([]byte("g"), 1)

			leave(r)
			info, _ := r.Consumer("g")
			if info.Model != Clustering || len(info.Subscriptions) != 1 || info.Subscriptions[0] != wide {
				t.Errorf("the consumer group is %+v", info)
			}
		})
	}
}
