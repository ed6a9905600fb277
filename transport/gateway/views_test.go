package gateway

import (
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/scripts/testkit"
)

func TestANodeIsLoggedWhenItFailsAndWhenTheOperatorMustAct(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		for i, step := range []struct {
			err   error
			lines int
		}{
			{nil, 0}, {errRefused, 1}, {errSilent, 1}, {errOldNode, 2}, {errOldNode, 2}, {errOtherCluster, 3},
			{errOtherCluster, 3}, {nil, 3}, {errSilent, 4},
		} {
			g.report(firstOfB, viewOf("b", "", false), step.err)
			if lines := g.log.count("cannot use a node"); lines != step.lines {
				t.Errorf("step %d: %d lines, want %d", i, lines, step.lines)
			}
		}
	})
}

func TestASilenceCountsFromItsBeginning(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		g.report(homeNode, nil, errRefused)
		time.Sleep(time.Second)
		began := time.Now()
		for range 2 {
			g.report(homeNode, nil, errSilent)
			time.Sleep(time.Second)
		}
		expect(t, "silent since", g.cluster.nodeAt(homeNode).silentSince, began)
	})
}

func TestAMissingLeaderIsNotBlamedOnAnotherCluster(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		g.report(homeNode, viewOf(testHome, "", false), nil)
		if problem := g.cluster.problem(g.cluster.home).Error(); strings.Contains(problem, "another cluster") {
			t.Error(problem)
		}
	})
}

// startB makes the first node of broker group b lead, and returns that broker group.
func (g byHand) startB() *destination {
	for _, address := range []string{firstOfB, secondOfB, thirdOfB} {
		g.report(address, viewOf("b", firstOfB, address == firstOfB), nil)
	}
	synctest.Wait() // The watches of the new nodes begin to dial.
	return g.cluster.further["b"]
}

// refuse reports two refusals of each node. The loss of a leader makes the gateway forget refusals and dial again.
func (g byHand) refuse(addresses ...string) {
	for _, address := range addresses {
		g.report(address, nil, errRefused)
		g.report(address, nil, errRefused)
	}
	synctest.Wait()
}

func TestAPortClosesOnlyIfItsClientsAreBetterOffElsewhere(t *testing.T) {
	for name, c := range map[string]struct {
		happens func(g byHand)
		closed  bool
	}{
		"no majority":     {func(g byHand) { g.refuse(firstOfB, secondOfB) }, true},
		"followers only":  {func(g byHand) { g.refuse(secondOfB, thirdOfB) }, false},
		"no other group":  {func(g byHand) { g.refuse(homeNode, firstOfB, secondOfB) }, false},
		"an old refusal":  {func(g byHand) { g.refuse(secondOfB, firstOfB) }, false},
		"a silent leader": {func(g byHand) { g.fallSilent(firstOfB).refuse(secondOfB, thirdOfB) }, false},
	} {
		runByHand(t, Config{}, func(t *testing.T, g byHand) {
			b := g.startB()
			c.happens(g)
			expect(t, name, b.closed.Load(), c.closed)
		})
	}
}

func (g byHand) fallSilent(address string) byHand {
	g.report(address, nil, errSilent)
	return g
}

func TestABrokerGroupOfOneNodeIsNotDownBeforeThatNodeRefuses(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		view := viewOf(testHome, homeNode, true)
		view.Nodes["b"] = []string{firstOfB}
		g.report(homeNode, view, nil)
		synctest.Wait()
		b := g.cluster.further["b"]
		expect(t, "closed at first", b.closed.Load(), false)
		g.refuse(firstOfB)
		expect(t, "closed after a refusal", b.closed.Load(), true)
	})
}

func TestAnElectionIsAwaitedForALimitedTime(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		b := g.startB()
		g.refuse(firstOfB)
		expect(t, "wake-ups of a follower's watch", len(g.cluster.nodeAt(secondOfB).redials), 1)
		const overdue = DefaultClientTimeout - retryMargin
		for _, step := range []struct {
			after            time.Duration
			closed, mayElect bool
		}{
			{overdue - 1, false, true},
			{1, true, true},
			{longPatience - overdue - 1, true, true},
			{1, true, false},
		} {
			time.Sleep(step.after)
			synctest.Wait()
			expect(t, "the port is closed", b.closed.Load(), step.closed)
			expect(t, "a leader may come soon", g.cluster.mayElectSoon(b), step.mayElect)
		}
	})
}

func TestOnlyAProducerOfOneWaySendsStaysAtAClosedPort(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		b := g.startB()
		g.refuse(firstOfB)
		time.Sleep(DefaultClientTimeout)
		s, _ := g.session()
		s.port, s.produces = b, true
		expect(t, "an idle producer is dismissed", s.mustDismissLocked(), true)
		s.sendsOneWay = true
		expect(t, "a one-way producer is dismissed", s.mustDismissLocked(), false)
		s.failing = true
		expect(t, "a producer with a failed send is dismissed", s.mustDismissLocked(), true)
	})
}

func TestAPortThatIsTakenDuringAnOutageIsTriedEverySecond(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var taken atomic.Bool
		var tries atomic.Int32
		listen := func(_, address string) (net.Listener, error) {
			if taken.Load() {
				tries.Add(1)
				return nil, errors.New("address in use")
			}
			return testkit.Relisten(t, address), nil
		}
		g := startByHand(t, Config{Address: "127.9.0.2:9876", Listen: listen})
		b := g.startB()
		g.refuse(firstOfB, secondOfB)
		taken.Store(true)
		g.startB()
		time.Sleep(2*maxRedial + moment)
		expect(t, "tries", tries.Load(), 3)
		expect(t, "logged errors", g.log.count("cannot serve a broker group"), 1)
		taken.Store(false)
		time.Sleep(maxRedial)
		expect(t, "closed", b.closed.Load(), false)
		expect(t, "logged returns", g.log.count("is open again"), 1)
		g.Close()
		expect(t, "logged outages", g.log.count("a broker group is down"), 1)
	})
}
