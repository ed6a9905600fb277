package survey

import (
	"fmt"
	"slices"
	"time"

	"raftmq/commitlog/quantity"
	"raftmq/transport/api"
)

// TieredText says what is local and what is tiered. It is "" without a leader that has tiered storage.
func TieredText(nodes []Node) string {
	leader := Leader(nodes)
	if leader == nil || leader.Tiered == nil {
		return ""
	}
	t := leader.Tiered
	text := fmt.Sprintf("tiered storage: %s local, %s in the bucket (%d %s); ",
		api.FormatBytes(leader.LogMax-leader.LogMin), api.FormatBytes(t.ObjectBytes), t.Segments,
		inflect(t.Segments == 1, "segment", "segments"))
	if t.On {
		text += "without the bucket, the disks would last " + withoutBucket(nodes) + "\n"
	} else {
		text += "offloading is turned off\n"
	}
	if t.Holder != nil {
		text += "tiered storage: " + t.Holder.String() + "\n"
	}
	return text
}

// withoutBucket describes the time of the disk that would be full first.
func withoutBucket(nodes []Node) string {
	const year = 365 * 24 * 60 * 60
	seconds := []int64{year}
	for _, n := range nodes {
		if s := n.Status; s != nil && s.Tiered != nil && s.Tiered.SecondsWithoutBucket >= 0 {
			seconds = append(seconds, s.Tiered.SecondsWithoutBucket)
		}
	}
	left := time.Duration(slices.Min(seconds)) * time.Second
	if left == year*time.Second {
		return "over a year at the present rate"
	}
	for _, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute} {
		if left >= 2*unit {
			left = left.Truncate(unit)
		}
	}
	return "about " + quantity.FormatDuration(left)
}
