package survey

import (
	"fmt"
	"strings"

	"raftmq/commitlog/suggest"
	"raftmq/transport/api"
)

// quotasShown is how many quotas get a sentence of their own.
const quotasShown = 10

// quotaText reports the quotas that are nearly full or refuse.
func quotaText(leader *Status) string {
	if leader == nil {
		return ""
	}
	var b strings.Builder
	for i, q := range leader.Quotas {
		if i == quotasShown {
			fmt.Fprintf(&b, "%d more quotas are nearly full or refusing; see raftmq quota list\n", len(leader.Quotas)-i)
			break
		}
		var uses []string
		var fullest api.Limit
		for _, l := range q.Limits() {
			if l.Max == 0 {
				continue
			}
			if uses = append(uses, fmt.Sprint(l.Flag, " ", l)); fullest.Max == 0 || share(l) > share(fullest) {
				fullest = l
			}
		}
		if q.Name == api.TimerShare {
			fmt.Fprintf(&b, "the space for waiting timer messages is %s: %s. raftmq topic list --sort size shows who "+
				"uses it, and the setting timer-max-disk-percent gives them more\n", q.StateText(), fullest)
			continue
		}
		fmt.Fprintf(&b, "quota %s is %s: %s. To raise it: %s\n", q.Name, q.StateText(), strings.Join(uses, ", "),
			setQuota(q.Name, fullest.Flag))
	}
	return b.String()
}

func share(l api.Limit) float64 { return float64(l.Used) / float64(l.Max) }

// largestText names the topics that fill a disk. All nodes have the same ones.
func largestText(nodes []Node) string {
	for _, n := range nodes {
		if n.Status == nil || len(n.Status.LargestTopics) == 0 {
			continue
		}
		var sizes []string
		for _, t := range n.Status.LargestTopics {
			sizes = append(sizes, fmt.Sprintf("%s (%s)", t.Topic, api.FormatBytes(t.Bytes)))
		}
		return fmt.Sprintf("these topics take most of the log: %s. To limit the first: %s\n", strings.Join(sizes, ", "),
			setQuota(n.Status.LargestTopics[0].Topic, "max-stored"))
	}
	return ""
}

// setQuota returns the command that sets a limit.
func setQuota(name, flag string) string {
	value := "SIZE"
	if flag == "max-queues" || flag == "max-lite-topics" {
		value = "NUMBER"
	}
	return suggest.Command("quota set", name, "--"+flag, value)
}
