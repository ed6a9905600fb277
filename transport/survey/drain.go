package survey

import (
	"fmt"
	"time"

	"raftmq/transport/api"
)

// RoutesEvery is how often stock clients ask for routes.
const RoutesEvery = 30 * time.Second

// routesLate is how much later than they should clients may come to ask for routes: their request
// may time out at one node first.
const routesLate = 4 * time.Second

// Drained reports whether all clients have asked for routes since the node led, and since routes
// named its standby port if any are connected there. Clients that still send to it then ask after a
// failure only, and follow at once.
func Drained(s api.DrainStatus, routes time.Duration) bool {
	left, _ := DrainTime(s, routes)
	return left == 0
}

// DrainTime returns how long it takes until a node is drained, and how long it takes at most.
func DrainTime(s api.DrainStatus, routes time.Duration) (left, whole time.Duration) {
	whole = (routes + routesLate).Truncate(time.Millisecond)
	if s.Leading {
		return max(whole, time.Millisecond), whole
	}
	if s.LedMillis >= 0 {
		left = max(left, whole-time.Duration(s.LedMillis)*time.Millisecond)
	}
	if s.StandbyClients > 0 {
		left = max(left, whole-time.Duration(s.DrainingMillis)*time.Millisecond)
	}
	return left, whole
}

// DescribeDrain says why clients may still need a node.
func DescribeDrain(s api.DrainStatus) string {
	text := "it has not led since it started"
	if s.LedMillis >= 0 {
		text = fmt.Sprintf("it led until %v ago",
			(time.Duration(s.LedMillis) * time.Millisecond).Round(100*time.Millisecond))
	}
	if s.StandbyClients > 0 {
		text += fmt.Sprintf(", %d %s its standby port", s.StandbyClients,
			inflect(s.StandbyClients == 1, "producer knows", "producers know"))
	}
	if s.ForwardedWrites > 0 {
		text += fmt.Sprintf(", and has forwarded %d %s, the last %v ago", s.ForwardedWrites,
			inflect(s.ForwardedWrites == 1, "write", "writes"),
			(time.Duration(s.ForwardedMillis) * time.Millisecond).Round(100*time.Millisecond))
	}
	return text
}

func inflect(one bool, singular, plural string) string {
	if one {
		return singular
	}
	return plural
}
