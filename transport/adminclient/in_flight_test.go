package adminclient

import (
	"errors"
	"testing"

	"raftmq/scripts/testkit/fakecluster"
	"raftmq/transport/api"
)

func TestInFlightNeedsTheConsumerGroupInOneBrokerGroup(t *testing.T) {
	for knowing, want := range map[string]int{"a": 1, "c": 1, "none": 0} {
		respond := func(response any) func(string, []byte) any {
			return func(broker string, _ []byte) any {
				if broker != knowing {
					return errors.New("group g does not exist")
				}
				return response
			}
		}
		svc := threeGroups(t, nil, fakecluster.Script{
			api.ListInFlight.Code:      respond(api.InFlightPage{Messages: make([]api.InFlightMessage, 1)}),
			api.DeadLetterMessage.Code: respond(api.Intervened{DeadLetters: 1}),
		}).InFlight()
		page, err := svc.List(t.Context(), "g", "", "", 10)
		if len(page.Messages) != want || lacksGroup(err) != (want == 0) {
			t.Errorf("known in %s: %+v, %v", knowing, page, err)
		}
		done, err := svc.DeadLetter(t.Context(), api.InterventionRequest{Group: "g", ID: "1"})
		if int(done.DeadLetters) != want || lacksGroup(err) != (want == 0) {
			t.Errorf("known in %s: %+v, %v", knowing, done, err)
		}
	}
}
