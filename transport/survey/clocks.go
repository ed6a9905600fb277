package survey

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/transport/api"
)

// clockText says whose clocks differ from those of most nodes, as one node has measured them.
func clockText(view *Status) string {
	if view == nil {
		return ""
	}
	type clock struct {
		id    string
		ahead time.Duration // of the view's own
	}
	clocks := []clock{{view.NodeID, 0}} // first: it decides when two halves disagree
	for _, p := range view.Peers {
		if p.NodeID != view.NodeID && p.Gossip == "alive" {
			clocks = append(clocks, clock{p.NodeID, time.Duration(p.ClockAheadMillis) * time.Millisecond})
		}
	}
	var usual clock
	most := 0
	for _, c := range clocks {
		alike := 0
		for _, other := range clocks {
			if (other.ahead - c.ahead).Abs() <= api.ClockTolerance {
				alike++
			}
		}
		if alike > most {
			usual, most = c, alike
		}
	}
	var off []string
	for _, c := range clocks {
		switch d := (c.ahead - usual.ahead).Round(100 * time.Millisecond); {
		case d > api.ClockTolerance:
			off = append(off, fmt.Sprintf("%s is %v ahead", c.id, d))
		case -d > api.ClockTolerance:
			off = append(off, fmt.Sprintf("%s is %v behind", c.id, -d))
		}
	}
	if len(off) == 0 {
		return ""
	}
	slices.Sort(off)
	return fmt.Sprintf("clocks differ: compared with %s, %s; synchronize them, for example by NTP: delayed messages "+
		"may come early or late\n", usual.id, strings.Join(off, ", "))
}
