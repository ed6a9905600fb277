package tool

import (
	"fmt"
	"io"

	"raftmq/cmd/raftmq/result"
	"raftmq/transport/api"
)

func groupLagText(g api.GroupSummary) string {
	if g.Lite.Unknown {
		return "?"
	}
	return fmt.Sprint(g.Lag)
}

// writeLiteLag prints nothing for a consumer group that is not bound.
func writeLiteLag(out io.Writer, l api.LiteLag) {
	if l.Messages() > 0 {
		fmt.Fprintf(out, "lag in %s of %s: %s with a subscriber, %d without\n", result.Counted(l.Names, "lite topic"),
			l.Parent, result.Counted(l.Subscribed, "message"), l.Others)
	}
	if l.Expired > 0 {
		fmt.Fprintf(out, "%s expired unread with their lite topics\n", result.Counted(l.Expired, "message"))
	}
}
