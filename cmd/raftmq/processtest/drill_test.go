package processtest

import (
	"path/filepath"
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

func gossip(n *loneNode) string { return loopback(n.port + 2) }

func awaitRefusal(t *testing.T, n *loneNode, reason string) {
	t.Helper()
	testkit.Eventually(t, "the status says: "+reason, func() bool {
		out, _, _ := runRaftmq(t, "", n.args("cluster status --only")...)
		return strings.Contains(out, reason)
	})
}

// The drill has an address that a new node of production names. The new nodes must not form their own cluster.
func TestEmptyNodesBetweenProductionAndADrill(t *testing.T) {
	t.Parallel()
	production, drill, second, third := newLoneNode(t), newLoneNode(t), newLoneNode(t), newLoneNode(t)
	place := t.TempDir()
	production.start()
	production.run("", "cluster backup "+place)
	drill.restore(place)
	drill.start()
	second.launch("--node-id=n2", "--bootstrap-expect=2", "--join", gossip(drill)+","+gossip(production))
	awaitRefusal(t, second, "the join list leads to two clusters")
	third.launch("--node-id=n3", "--bootstrap-expect=2", "--join", gossip(second))
	testkit.Eventually(t, "the nodes have met, and wait", func() bool {
		status := nodeStatusOf(second.address)
		return status != nil && len(status.Peers) == 2 &&
			strings.Contains(second.server.stderr.String(), `bootstrap: wait: reason="the join list of node n2 has led`)
	})

	production.run("", "cluster add --gossip "+gossip(second))
	production.run("", "cluster wait --nodes n2,n3 --timeout 1m")
	if peers := nodeStatusOf(drill.address).Peers; len(peers) != 1 {
		t.Errorf("the drill knows the nodes %+v", peers)
	}
}

// A restored cluster is production from then on. Its first node loses its disk, and names a node that is gone.
func TestRestoredClusterFindsItsEmptyNodes(t *testing.T) {
	t.Parallel()
	original, first, second, third := newLoneNode(t), newLoneNode(t), newLoneNode(t), newLoneNode(t)
	place := t.TempDir()
	original.start()
	original.run("kept\n", "produce --topic t")
	original.run("", "cluster backup "+place)
	original.kill()
	second.launch("--node-id=n2", "--bootstrap-expect=3")
	testkit.Eventually(t, "n2 runs", func() bool { return nodeStatusOf(second.address) != nil })
	third.launch("--node-id=n3", "--bootstrap-expect=0", "--join", gossip(first))
	first.restore(place)
	first.start("--bootstrap-expect=0", "--join", gossip(second))
	first.run("", "cluster wait --nodes n2,n3 --timeout 1m")

	first.kill()
	first.dir = t.TempDir()
	first.launch("--bootstrap-expect=0", "--join", gossip(original))
	second.run("", "cluster wait --nodes n1 --timeout 1m")
	first.run("", "consume --topic t --group g --from first --max 1", "kept")
}

func TestCommandsRefuseTheAddressesOfTwoClusters(t *testing.T) {
	t.Parallel()
	production, other := newLoneNode(t), newLoneNode(t)
	production.start()
	other.start()
	for _, command := range []string{
		"cluster status", "cluster peers", "cluster leader", "cluster wait --timeout 1s", "cluster snapshot",
		"cluster backup " + t.TempDir(), "cluster upgrade", "cluster end-rollback", "cluster remove n2 --yes",
		"security mode",
	} {
		args := append(strings.Fields(command), "--name-servers", production.address+","+other.address)
		stdout, stderr, err := runRaftmq(t, "", args...)
		if err == nil || !strings.Contains(stdout+err.Error(), "the addresses lead to two clusters") {
			t.Errorf("%s: %v\n%s%s", command, err, stdout, stderr)
		}
	}
}

func TestToolsLeaveAnotherClusterAtTheAddressOfABrokerGroup(t *testing.T) {
	t.Parallel()
	home, further := newLoneNode(t), newLoneNode(t)
	home.start()
	further.start("--node-id=n2", "--broker-name=b", "--home-group=raftmq-a", "--join", gossip(home))
	testkit.Eventually(t, "the home group lists the further broker group", func() bool {
		return len(nodeStatusOf(home.address).BrokerGroups) == 2
	})
	further.kill()
	further.dir = t.TempDir()
	further.start("--node-id=n2", "--broker-name=b", "--cluster-name=Other")
	home.refused("", "cluster snapshot --broker-group b", "belongs to another cluster")
}

// Production goes down while the drill runs, and one of its nodes then waits with an empty data folder.
func TestDrillWithTheJoinListOfProduction(t *testing.T) {
	t.Parallel()
	production, wiped, drill, further := newLoneNode(t), newLoneNode(t), newLoneNode(t), newLoneNode(t)
	place := t.TempDir()
	joinProduction := []string{"--bootstrap-expect=0", "--join", gossip(wiped) + "," + gossip(production)}
	production.start()
	production.run("", "cluster backup "+place)
	drill.restore(place)
	drill.start(joinProduction...)
	awaitRefusal(t, drill, "bootstrapped separately")
	production.kill()
	wiped.launch(append(joinProduction, "--node-id=n2")...)
	awaitRefusal(t, drill, "the join list leads to two clusters")

	further.launch("--node-id=r2", "--bootstrap-expect=0", "--join", gossip(drill))
	drill.run("", "cluster wait --nodes r2 --timeout 1m")
	production.start()
	production.run("", "cluster wait --nodes n2 --timeout 1m")
	drill.kill()
	drill.launch(joinProduction...)
	drill.run("", "cluster wait --nodes n1,r2 --timeout 1m")
	expectMembers := func(n *loneNode, want string) {
		t.Helper()
		var ids []string
		for _, peer := range nodeStatusOf(n.address).Peers {
			ids = append(ids, peer.NodeID)
		}
		if got := strings.Join(ids, " "); got != want {
			t.Fatalf("the node at %s knows %s, want %s", n.address, got, want)
		}
	}
	expectMembers(drill, "n1 r2")
	expectMembers(production, "n1 n2")
}

// The original is down, and the home group has restarted since, so no member list of production has the original.
func TestDrillOfAFurtherBrokerGroupWhoseOriginalIsDown(t *testing.T) {
	t.Parallel()
	home, original, drill, empty := newLoneNode(t), newLoneNode(t), newLoneNode(t), newLoneNode(t)
	place := t.TempDir()
	ofGroup := func(flags ...string) []string { return append(flags, "--broker-name=b", "--home-group=raftmq-a") }
	home.start("--node-id=h1")
	original.start(ofGroup("--join", gossip(home))...)
	home.run("", "cluster backup "+place)
	original.kill()
	home.kill()

	empty.launch(ofGroup("--node-id=r2", "--bootstrap-expect=0", "--join", gossip(drill))...)
	drill.restore(filepath.Join(place, "groups", "b"), ofGroup()...)
	drill.launch(ofGroup("--bootstrap-expect=0", "--join", gossip(home))...)
	testkit.Eventually(t, "the restored node has met its empty node", func() bool {
		status := nodeStatusOf(drill.address)
		return status != nil && len(status.Peers) == 2
	})
	home.start("--node-id=h1")
	expectRefusedStart(t, drill.server, "has a broker group b already")
	if log := home.server.stderr.String(); strings.Contains(log, "node=r2") || strings.Contains(log, "node=n1") {
		t.Errorf("production has met the drill:\n%s", log)
	}

	original.start(ofGroup("--join", gossip(home))...)
	original.run("kept\n", "produce --topic t")
}

// The home group would refuse the retired name too, but only after it has met the drill.
func TestDrillOfARetiredBrokerGroup(t *testing.T) {
	t.Parallel()
	home, original, drill := newLoneNode(t), newLoneNode(t), newLoneNode(t)
	place := t.TempDir()
	ofGroup := func(flags ...string) []string { return append(flags, "--broker-name=b", "--home-group=raftmq-a") }
	home.start("--node-id=h1")
	original.start(ofGroup("--join", gossip(home))...)
	home.run("", "cluster backup "+place)
	home.run("", "cluster retire b --yes")
	original.kill()
	home.kill()
	home.start("--node-id=h1")

	drill.restore(filepath.Join(place, "groups", "b"), ofGroup()...)
	expectRefusedStart(t, drill.launch(ofGroup("--bootstrap-expect=0", "--join", gossip(home))...), "has retired")
	if log := home.server.stderr.String(); strings.Contains(log, "node=n1") {
		t.Errorf("production has met the drill:\n%s", log)
	}
}

// The other cluster has the higher term, so its node would count as the leader.
func TestToolsLeaveAnotherClusterAtTheAddressOfAMember(t *testing.T) {
	t.Parallel()
	production, other := newLoneNode(t), newLoneNode(t)
	production.start()
	other.launch("--node-id=n2", "--bootstrap-expect=0", "--never-vote", "--join", loopback(production.port+2))
	production.run("", "cluster wait --nodes n2 --timeout 1m")
	other.kill()
	production.kill() // Otherwise it would fill the empty data folder.
	other.dir = t.TempDir()
	other.start("--node-id=n2")
	production.start()
	own := nodeStatusOf(production.address)
	for nodeStatusOf(other.address).Term <= own.Term {
		other.kill()
		other.start("--node-id=n2")
	}

	production.run("", "cluster backup "+t.TempDir(), own.BrokerGroupID)
	out, _, _ := runPatiently(t, "", production.args("cluster status")...)
	if want := "node n2 responds there, but it belongs to another cluster"; !strings.Contains(out, want) {
		t.Errorf("the status does not say %q:\n%s", want, out)
	}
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
