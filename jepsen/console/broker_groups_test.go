package console

import (
	"testing"

	"raftmq/jepsen/cluster"

	"github.com/chromedp/chromedp/kb"
)

// TestBrokerGroups: the console of a further broker group shows all groups, and names the one that is missing.
func TestBrokerGroups(t *testing.T) {
	t.Parallel()
	s := startSite(t, 1)
	home := s.Nodes()[0]
	further, err := cluster.New(cluster.Config{Nodes: 1, Dir: t.TempDir(), Binary: binary, Flags: []string{
		"--mapped-file-size-commit-log", "16MiB", "--disk-space-clean-forcibly-ratio", "95",
		"--disk-space-warning-level-ratio", "98", "--node-id", "b1", "--broker-name", "raftmq-b", "--home-group",
		"raftmq-a", "--join", home.Addrs.Gossip}})
	must(t, err)
	t.Cleanup(func() { must(t, further.Close()) })
	must(t, further.StartAll())
	s.run("", "cluster wait --broker-group raftmq-b --timeout 90s")

	b := openTab(t, consoleOf(further.Nodes()[0]))
	b.sees("Broker group raftmq-a home Leader n1", "Broker group raftmq-b Leader b1")
	b.picture("broker-groups")
	s.await("/v1/history", `],"n1":[`) // the disks of both

	b.visit("topics")
	b.press("Create topic", "Create a topic")
	b.set("on", "all")
	b.enter("topic", "spread"+kb.Enter)
	b.sees("Topic spread was created")
	b.visit("topics/spread", "Broker groups raftmq-a raftmq-b")
	s.run("", "group set billing")

	must(t, home.Kill())
	b.visit("cluster", "broker group raftmq-a: no leader takes writes", "Broker group raftmq-a Leader none",
		"The graphs lack these broker groups, which do not respond: raftmq-a")
	b.picture("broker-group-down")

	for place, want := range map[string]string{
		"topics": "spread", "topics/spread": "Queue 7", "topics/spread/live": "Messages searched",
		"groups": "billing", "groups/billing": "Retries at most", "groups/billing/in-flight": "No message is popped",
		"messages?topic=spread": "", "dead-letters": "", "dead-letters/billing": "", "timers": "", "transactions": "",
		"quotas": "", "producers": "", "consumers": "",
	} {
		b.visit(place, want, "This page is incomplete. It lacks these broker groups, which do not respond: raftmq-a.")
	}
	b.picture("incomplete-page")
	b.visit("groups/unknown", "raftmq-a does not answer, and nothing was found in the other broker groups")
}
