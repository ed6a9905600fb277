package clustertool

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"raftmq/cmd/raftmq/result"
	"raftmq/transport/api"
	"raftmq/transport/survey"
)

// The tables of "cluster status": a line a node, each no wider than 120 columns with ordinary names and addresses.

// column is one of a table's.
type column struct {
	title string
	text  func(n *survey.Node) string // of a node that answers
}

// nodeColumns are the first table: who they are and how far.
var nodeColumns = []column{
	{"ROLE", func(n *survey.Node) string { return survey.RoleText(n.Status) }},
	{"TERM", func(n *survey.Node) string { return strconv.FormatUint(n.Status.Term, 10) }},
	{"APPLIED", func(n *survey.Node) string { return strconv.FormatUint(n.Status.AppliedIndex, 10) }},
	{"BEHIND", behindText},
	{"CONTACT", func(n *survey.Node) string { return contactText(n.Status) }},
	{"MODE", func(n *survey.Node) string { return modeText(n.Status) }},
	{"VERSION", func(n *survey.Node) string { return n.Status.Version }},
	{"UP", func(n *survey.Node) string { return upText(time.Duration(n.Status.UptimeSeconds) * time.Second) }},
	{"CLIENT", func(n *survey.Node) string { return n.Address }},
}

// storeColumns are the second one: what they store.
var storeColumns = []column{
	{"LOG", func(n *survey.Node) string { return fmt.Sprintf("%d-%d", n.Status.LogMin, n.Status.LogMax) }},
	{"SIZE", func(n *survey.Node) string { return api.FormatBytes(n.Status.LogMax - n.Status.LogMin) }},
	{"NOT FLUSHED", func(n *survey.Node) string { return api.FormatBytes(n.Status.LogMax - n.Status.FlushedTo) }},
	{"QUEUES", func(n *survey.Node) string { return strconv.Itoa(n.Status.Queues) }},
	{"DISK", func(n *survey.Node) string { return diskText(n.Status) }},
	{"SCRUB", func(n *survey.Node) string { return scrubText(n.Status) }},
	{"REPAIR", func(n *survey.Node) string { return repairText(n.Status) }},
	{"CATCH-UP", catchUpText},
}

// writeStatus prints "cluster status".
func writeStatus(out io.Writer, nodes []survey.Node) error {
	var b strings.Builder // It takes every write.
	for i, g := range survey.Split(nodes) {
		writeHeading(&b, g, i)
		_ = writeTable(&b, g.Nodes, nodeColumns, true)
		if survey.FirstAnswer(g.Nodes) != nil {
			b.WriteString("\n")
			_ = writeTable(&b, g.Nodes, storeColumns, false)
		}
		if text := groupText(g.Nodes); g.Name == "" || text != "\n" {
			b.WriteString(text)
		}
	}
	if _, err := io.WriteString(out, b.String()); err != nil {
		return err
	}
	return writeRemarks(out, nodes)
}

// writeTable prints one table; silent lists the nodes that don't answer too.
func writeTable(out io.Writer, nodes []survey.Node, columns []column, silent bool) error {
	w := result.Table(out)
	fmt.Fprint(w, "NODE")
	for _, c := range columns {
		fmt.Fprint(w, "\t", c.title)
	}
	fmt.Fprintln(w)
	for i := range nodes {
		n := &nodes[i]
		switch {
		case n.Status != nil:
			fmt.Fprint(w, n.Status.NodeID)
			for _, c := range columns {
				fmt.Fprint(w, "\t", c.text(n))
			}
		case silent:
			fmt.Fprint(w, nodeName(n), "\tno answer", strings.Repeat("\t-", len(columns)-2), "\t", n.Address)
		default:
			continue
		}
		fmt.Fprintln(w)
	}
	return w.Flush()
}

// nodeName is the id of a node that may not have answered.
func nodeName(n *survey.Node) string {
	if n.NodeID == "" {
		return "?"
	}
	return n.NodeID
}

func behindText(n *survey.Node) string {
	switch {
	case n.Behind == nil:
		return "-"
	case *n.Behind == survey.Lag{}:
		return "0"
	}
	return fmt.Sprintf("%d (%s)", n.Behind.Entries, api.FormatBytes(n.Behind.Bytes))
}

func contactText(s *survey.Status) string {
	switch {
	case s.Role == "leader":
		return "-"
	case s.LastContactMillis < 0:
		return "never"
	}
	return (time.Duration(s.LastContactMillis) * time.Millisecond).Round(10 * time.Millisecond).String()
}

// upText is short for long times.
func upText(d time.Duration) string {
	if d < 100*time.Hour {
		return d.String()
	}
	return strconv.Itoa(int(d/(24*time.Hour))) + " days"
}

func modeText(s *survey.Status) string {
	switch s.Mode {
	case "":
		return "-"
	case api.ModeUnsafe:
		return "UNSAFE"
	}
	return s.Mode
}

func diskText(s *survey.Status) string {
	switch {
	case s.DiskProblem != "":
		return "SICK"
	case s.DiskTotal == 0 || s.DiskRatio < 0:
		return "-"
	}
	// The ratio that the store and its retention go by.
	return fmt.Sprintf("%.0f%% of %s", 100*s.DiskRatio, api.FormatBytes(s.DiskTotal))
}
