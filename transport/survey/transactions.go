package survey

import (
	"fmt"
	"time"
)

// givenUpText reports the transactions that no producer has committed or rolled back.
func givenUpText(view *Status) string {
	if view == nil || view.GivenUp == nil {
		return ""
	}
	when := ""
	if millis := view.GivenUp.LastMillis; millis > 0 {
		when = ", the last at " + time.UnixMilli(millis).UTC().Format(time.RFC3339)
	}
	return fmt.Sprintf("transactions were given up because no producer ended them: %d%s. Their messages are not "+
		"delivered unless a producer or an operator commits them; see raftmq transaction list --state given-up\n",
		view.GivenUp.Count, when)
}
