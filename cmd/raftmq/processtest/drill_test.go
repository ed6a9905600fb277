package processtest

import (
	"strings"
	"testing"

	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/remoting"
)

func routeAt(t *testing.T, address string) *remoting.Command {
	return connectTo(t, address).ask(remoting.RequestGetRouteInfoByTopic, nil, "topic", "t")
}

func expectLeaderInRoute(t *testing.T, at, want string) {
	t.Helper()
	var route remoting.TopicRouteData
	if err := route.Decode(wire.Want(t, routeAt(t, at), remoting.ResponseSuccess).Body); err != nil {
		t.Fatal(err)
	}
	if got, _ := route.Leader(""); got != want {
		t.Fatalf("the route at %s names %s, want %s", at, got, want)
	}
}

func expectRefusedStart(t *testing.T, s *server, want string) {
	t.Helper()
	if s.exit() == 0 || !strings.Contains(s.stderr.String(), want) {
		t.Errorf("the node does not refuse to start with %q:\n%s", want, s.stderr.String())
	}
}

// Copy-Harms-Nothing, whether production answers or not.
func TestDrillWithTheAddressesOfProduction(t *testing.T) {
	t.Parallel()
	production, drill, place := newLoneNode(t), newLoneNode(t), t.TempDir()
	outside := func(n *loneNode) string { return loopback(n.port + 5) }
	start := func(n *loneNode) {
		n.start("--leader-address", production.address, "--external-advertise", outside(production),
			"--external-address", outside(n))
	}
	expectHarmless := func(why string) {
		t.Helper()
		testkit.Eventually(t, "two warnings with "+why, func() bool {
			s := nodeStatusOf(drill.address)
			return s != nil && strings.Count(strings.Join(s.Warnings, "\n"), why) == 2
		})
		expectLeaderInRoute(t, drill.address, drill.address)
		expectLeaderInRoute(t, outside(drill), drill.address)
	}
	start(production)
	production.run("live\n", "produce --topic t")
	production.run("", "cluster backup "+place)

	drill.restore(place)
	expectRefusedStart(t, drill.launch("--client-advertise", production.address), "leads to another cluster")
	start(drill)
	expectHarmless("leads to another cluster")
	drill.run("", "topic delete t")
	production.run("", "consume --topic t --group g --from first --max 1", "live")
	drill.kill()

	production.kill()
	drill.restore(place)
	start(drill)
	expectHarmless("whose backup was restored here")
	drill.run("", "node advertise "+outside(drill))
	expectLeaderInRoute(t, outside(drill), outside(drill))
	drill.kill()
	drill.start("--client-advertise", production.address)
	wire.Want(t, routeAt(t, drill.address), remoting.ResponseSystemError)
	drill.kill()
	drill.start("--leader-address", outside(drill), "--external-address", outside(drill))
	testkit.Eventually(t, "the drill publishes an address that leads to it", func() bool {
		return nodeStatusOf(drill.address).LeaderAddress == outside(drill)
	})
	drill.kill()

	// A clone has the same cluster id as production.
	drill.dir = copyFolder(t, production.dir, t.TempDir()+"/clone")
	start(production)
	start(drill)
	expectHarmless("leads to another cluster")
}

// The second cluster starts first, so it cannot know whose address it publishes.
func TestToolsCheckTheClusterBehindAnAddress(t *testing.T) {
	t.Parallel()
	production, second := newLoneNode(t), newLoneNode(t)
	second.start("--leader-address", production.address)
	production.start()
	production.run("", "topic create t")
	for _, command := range []string{"topic delete t", "topic create u", "config set file-reserved-time=1h"} {
		second.refused("", command, "belongs to another cluster")
	}
	production.run("", "topic describe t")
}

// The clone of a broker group of one node could take over the routes of its original.
func TestCloneOfAFurtherBrokerGroupDoesNotStart(t *testing.T) {
	t.Parallel()
	first, member, clone := newLoneNode(t), newLoneNode(t), newLoneNode(t)
	first.start()
	flags := []string{"--node-id=n2", "--broker-name=b", "--home-group=raftmq-a", "--join", loopback(first.port + 2)}
	member.start(flags...)
	member.kill()
	clone.dir = copyFolder(t, member.dir, t.TempDir()+"/clone")
	member.start(flags...)
	expectRefusedStart(t, clone.launch(flags...), "is a copy of the folder of node n2")
}
