package survey

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/suggest"
	"raftmq/fsm/clusterid"
	"raftmq/fsm/phrase"
	"raftmq/transport/api"
)

// Problems says what is wrong and what to do, a sentence each.
func Problems(nodes []Node) []string {
	groups, text := Split(nodes), ""
	if err := CheckOneCluster(nodes); err != nil {
		text = err.Error() + "\n"
	}
	for _, g := range groups {
		text += g.Says(problemText(g.Nodes))
	}
	if text += groupDifferences(groups); len(nodes) > 0 {
		text += strings.Join(nodes[0].Differences, "\n")
	}
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}

// problemText has a line for each problem of one broker group.
func problemText(nodes []Node) string {
	var b strings.Builder
	leader, view := Leader(nodes), View(nodes)
	if leader == nil {
		b.WriteString(NoLeaderText(nodes) + "\n")
	}
	for _, n := range nodes {
		if n.Status == nil {
			b.WriteString(strings.TrimSpace(SilentText(n, leader != nil)) + spareText(nodes, n, leader) + "\n")
			continue
		}
		writeNodeRemarks(&b, withoutEcho(n, nodes), leader)
	}
	b.WriteString(diskText(nodes) + largestText(nodes) + deletionText(view))
	b.WriteString(lossText(view) + givenUpText(view) + quotaText(leader))
	b.WriteString(warningText(nodes) + neverVoterText(leader) + backupProblems(nodes, leader))
	b.WriteString(refusedText(nodes) + unregisteredText(nodes))
	if view != nil {
		for _, p := range view.GroupProblems {
			fmt.Fprintf(&b, "consumer group %s: %s\n", p.Group, p.Problem)
		}
	}
	b.WriteString(routesText(nodes))
	b.WriteString(clockText(view))
	b.WriteString(differences(nodes))
	return b.String()
}

var votersDown = regexp.MustCompile(
	"^" + regexp.QuoteMeta(phrase.VotersDown) + "(.+?)" + regexp.QuoteMeta(phrase.StartVoters) + "[^;]*$")

// withoutEcho drops a node's report of voters that are down if each of those gets a sentence of its own.
func withoutEcho(n Node, nodes []Node) Node {
	found := votersDown.FindStringSubmatch(n.Status.Problem)
	if found == nil {
		return n
	}
	for id := range strings.FieldsSeq(found[1]) {
		if !slices.ContainsFunc(nodes, func(other Node) bool { return other.NodeID == id && other.Status == nil }) {
			return n
		}
	}
	status := *n.Status
	status.Problem, n.Status = "", &status
	return n
}

// writeNodeRemarks prints what is to be said of a node that answers; leader is nil when there is none.
func writeNodeRemarks(b *strings.Builder, n Node, leader *Status) {
	s := n.Status
	switch member := leader == nil || leader.Suffrage(s.NodeID) != "none"; {
	case leader != nil && s.BrokerGroupID != leader.BrokerGroupID &&
		clusterid.Related(s.BrokerGroupID, leader.BrokerGroupID):
		fmt.Fprintf(b, "%s: belongs to cluster %s, and %s to %s: they have parted by a recovery or a restore, and "+
			"neither gets the other's messages; %s\n",
			s.NodeID, s.BrokerGroupID, leader.NodeID, leader.BrokerGroupID, clusterid.RivalsAdvice)
		return
	case !member && s.NeverVotes && !s.inCluster() && s.Problem != "": // Its own problem says what it waits for.
	case !member:
		fmt.Fprintf(b, "%s: not a member of the group: removed, or not added yet; %s says "+
			"why, and lets it in again if it was removed by force\n", s.NodeID,
			suggest.Command("cluster add", s.NodeID))
		return
	case s.CatchUp != nil:
		fmt.Fprintf(b, "%s: is far behind and is %s\n", s.NodeID, DescribeCatchUp(s.CatchUp))
	case leader != nil && s.AppliedIndex < leader.AppliedIndex &&
		(!s.CaughtUp || leader.Suffrage(s.NodeID) == "nonvoter" && !s.NeverVotes):
		fmt.Fprintf(b, "%s: catching up, it has %s of %s of the log and has applied entry %d of %d\n", s.NodeID,
			api.FormatBytes(s.LogMax-s.LogMin), api.FormatBytes(leader.LogMax-leader.LogMin),
			s.AppliedIndex, leader.AppliedIndex)
	}
	if s.Problem != "" {
		fmt.Fprintf(b, "%s: %s\n", s.NodeID, s.Problem)
	}
	if text := s.Repair.Problem(); text != "" && text != s.Problem {
		fmt.Fprintf(b, "%s: %s\n", s.NodeID, text)
	}
	b.WriteString(replicaText(s))
	for _, a := range s.Aside {
		fmt.Fprintf(b, "%s: has set data aside in %s; delete that folder when you no longer need it. The reason: %s\n",
			s.NodeID, a.Folder, cmp.Or(a.Reason, "not recorded"))
	}
	if s.Drain != nil {
		next := "clients may still send to it, so wait before you stop it"
		if Drained(*s.Drain, RoutesEvery) {
			next = "stop it"
		}
		fmt.Fprintf(b, "%s: is being drained: %s; %s, or end that: raftmq node drain --cancel --name-servers %s\n",
			s.NodeID, DescribeDrain(*s.Drain), next, suggest.Word(n.Address))
	}
}

// SilentText says what is wrong with a node that does not answer, and what to do; led: the cluster has a leader, which
// could remove it.
func SilentText(n Node, led bool) string {
	reason, cure := n.Error, "start the node, or name another address"
	if n.Cause != nil {
		reason, cure = Silence(n.Cause)
	}
	switch {
	case n.Address == "":
		return reason + ": start them, or name one of them in --name-servers\n"
	case n.NodeID == "":
		return fmt.Sprintf("%s: no answer (%s): %s\n", n.Address, reason, cure)
	case n.gone:
		return fmt.Sprintf("%s: no answer at %s (%s): it is no longer a member; leave its address out of "+
			"--name-servers\n", n.NodeID, n.Address, reason)
	case failsTLS(n), isForbidden(n.Cause):
		return fmt.Sprintf("%s: no answer at %s (%s): %s\n", n.NodeID, n.Address, reason, cure)
	case !led:
		return fmt.Sprintf("%s: no answer at %s (%s): start it\n", n.NodeID, n.Address, reason)
	}
	return fmt.Sprintf("%s: no answer at %s (%s): start it; if its machine is gone for good: %s\n", n.NodeID,
		n.Address, reason, suggest.Command("cluster remove", n.NodeID))
}

// NoLeaderText is the sentence about a cluster without a leader.
func NoLeaderText(nodes []Node) string {
	if FirstAnswer(nodes) == nil && slices.ContainsFunc(nodes, func(n Node) bool { return isForbidden(n.Cause) }) {
		return "the state of the cluster is unknown: the nodes do not show it to this user"
	}
	if slices.ContainsFunc(nodes, failsTLS) {
		return "it is unknown whether a leader takes writes: nodes run, but TLS connections with them fail"
	}
	if FirstAnswer(nodes) == nil && slices.ContainsFunc(nodes, closesConnection) {
		return "it is unknown whether a leader takes writes: the connection was closed without a response; if the " +
			"cluster requires TLS, use --tls-ca"
	}
	return "no leader takes writes" + whyNoLeader(nodes, FirstAnswer(nodes))
}

// whyNoLeader says what to do about it.
func whyNoLeader(nodes []Node, view *Status) string {
	if view == nil && len(nodes) > 0 && nodes[0].BrokerGroup != "" {
		return ": none of its nodes answers"
	} else if view == nil {
		return ": no node answers at the addresses of --name-servers"
	}
	there, voters := Voters(nodes, view)
	switch {
	case voters == 0:
		return ""
	case there*2 <= voters && !slices.ContainsFunc(nodes, hasData):
		return fmt.Sprintf(": %d of %d voters answer, and a majority is needed: start the others, or wait while "+
			"they start", there, voters)
	case there*2 <= voters:
		return fmt.Sprintf(": %d of %d voters answer, and a majority is needed: start the others; if their disks "+
			"are gone for good: raftmq cluster recover", there, voters)
	}
	return fmt.Sprintf(", though %d of %d voters answer: an election is under way, or they do not reach each other's "+
		"Raft ports", there, voters)
}

// hasData reports whether a node has anything to recover. Before the first election, its Raft log has one entry, which
// names the voters.
func hasData(n Node) bool {
	return n.Status != nil && (n.Status.BrokerGroupID != "" || n.Status.LastRaftIndex > 1)
}

// UnprotectedText names the nodes that serve everybody.
func UnprotectedText(nodes []Node) string {
	var open []string
	for _, n := range nodes {
		if n.Status != nil && n.Status.Unprotected != "" {
			open = append(open, n.Status.NodeID)
		}
	}
	if len(open) == 0 {
		return ""
	}
	return "access: anyone who reaches the ports of " + strings.Join(open, ", ") +
		" can read and change everything; there is no access control (docs/operations/security.md)\n"
}

// differences says where nodes should be alike and are not.
func differences(nodes []Node) string {
	var b strings.Builder
	level, newest, all := 0, 0, true
	modes := map[string]bool{}
	for _, n := range nodes {
		if n.Status == nil || !n.Status.inCluster() {
			all = false
			continue
		}
		level = max(level, n.Status.ClusterLevel)
		if newest == 0 || n.Status.Level < newest {
			newest = n.Status.Level
		}
		if n.Status.Mode != "" {
			modes[n.Status.Mode] = true
		}
	}
	if all && level > 0 && newest > level {
		fmt.Fprintf(&b, "all nodes can apply feature level %d, the cluster uses %d: raftmq cluster upgrade ends the "+
			"upgrade; until then each node can go back to the older raftmq\n", newest, level)
	}
	if len(modes) > 1 {
		b.WriteString(
			"some nodes fsync before they acknowledge and some do not: what SEND_OK means depends on which node " +
				"leads; give all nodes the same --unsafe-raft-sync-interval\n")
	}
	return b.String()
}

// refusedText names the nodes that try to join and are not let in, a line each.
func refusedText(nodes []Node) string {
	var b strings.Builder
	said := map[string]bool{}
	for _, n := range nodes {
		if n.Status == nil {
			continue
		}
		for _, r := range n.Status.Refused {
			if key := r.NodeID + " " + r.GossipAddr; !said[key] {
				said[key] = true
				fmt.Fprintf(&b, "%s at %s is not let in: %s\n", r.NodeID, r.GossipAddr, r.Reason)
			}
		}
	}
	return b.String()
}

// DescribeCatchUp says in words how far a node is.
func DescribeCatchUp(s *api.CatchUpStatus) string {
	switch s.State {
	case "comparing":
		return fmt.Sprintf("comparing its log with that of %s", s.Leader)
	case "installing", "fetched":
		return "putting the fetched messages into its log"
	}
	text := fmt.Sprintf("fetching messages from %s: %s of %s (%.1f %%)", s.Leader, api.FormatBytes(s.At-s.From),
		api.FormatBytes(s.To-s.From),
		100*float64(s.At-s.From)/float64(max(s.To-s.From, 1)))
	if s.State == "waiting" {
		return text + ", held up: " + s.Problem
	}
	if s.BytesPerSecond > 0 {
		left := time.Duration(float64(s.To-s.At) / float64(s.BytesPerSecond) * float64(time.Second))
		text += fmt.Sprintf(", %s/s, %v left", api.FormatBytes(s.BytesPerSecond), left.Round(time.Second))
	}
	return text
}

// replicaText is a leader's alarm about replicas that differ, "" without one.
func replicaText(s *Status) string {
	if s.Replicas == nil || s.Replicas.Alarm == "" {
		return ""
	}
	return fmt.Sprintf("%s: REPLICAS DIFFER: %s\n", s.NodeID, s.Replicas.Alarm)
}
