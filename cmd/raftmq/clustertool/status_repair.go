package clustertool

import (
	"fmt"

	"raftmq/transport/survey"
)

// scrubText is how far the present pass is, and how many there were.
func scrubText(s *survey.Status) string {
	switch sc := s.Scrub; {
	case sc == nil:
		return "-"
	case sc.Rate <= 0:
		return "off"
	case sc.End <= s.LogMin:
		return "100%"
	default:
		part := min(max(float64(sc.At-s.LogMin)/float64(sc.End-s.LogMin), 0), 1)
		return fmt.Sprintf("%.0f%%, %d done", 100*part, sc.Passes)
	}
}

// repairText is what was found damaged.
func repairText(s *survey.Status) string {
	switch r := s.Repair; {
	case r == nil:
		return "-"
	case len(r.Damaged) > 0:
		return fmt.Sprintf("%d DAMAGED", len(r.Damaged))
	case r.Repaired+r.Units > 0:
		return fmt.Sprintf("%d repaired", r.Repaired+r.Units)
	}
	return "ok"
}

// catchUpText is how much of what it lacks a node has fetched, or how much of the log it has if Raft's log fills it.
func catchUpText(n *survey.Node) string {
	s := n.Status
	if c := s.CatchUp; c != nil && c.To > c.From {
		return fmt.Sprintf("fetched %.0f%%", 100*float64(c.At-c.From)/float64(c.To-c.From))
	}
	if n.Behind == nil || s.CaughtUp && (s.NeverVotes || s.Suffrage(s.NodeID) != "nonvoter") || s.Role == "leader" {
		return "-"
	}
	have := s.LogMax - s.LogMin
	if have+n.Behind.Bytes <= 0 {
		return "100%"
	}
	return fmt.Sprintf("%.0f%%", 100*float64(have)/float64(have+n.Behind.Bytes))
}
