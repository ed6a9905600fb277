package membership

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/scripts/testkit"

	"github.com/hashicorp/go-hclog"
)

// beat is the tests' probe interval: detection takes about a second.
const beat = 150 * time.Millisecond

// within waits until ok, which says what it saw last.
func within(t *testing.T, what string, ok func() (bool, string)) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for {
		done, saw := ok()
		if done {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within a minute; last: %s", what, saw)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// refusals collects what OnRefused gets.
type refusals struct {
	mu  sync.Mutex
	all []refusal
}

func (r *refusals) add(m Member, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = append(r.all, refusal{m, err})
}

func (r *refusals) count(node string, is error) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := 0
	for _, x := range r.all {
		if x.member.NodeID == node && errors.Is(x.err, is) {
			n++
		}
	}
	return n
}

func open(t *testing.T, tags Tags, change ...func(*Config)) (*Membership, *refusals) {
	t.Helper()
	r := &refusals{}
	logger := hclog.New(&hclog.LoggerOptions{Name: tags.NodeID, Level: hclog.Info, Output: testkit.Output(t)})
	cfg := Config{Tags: tags, BindAddr: "127.0.0.1:0", ProbeInterval: beat, OnRefused: r.add, Logger: logger}
	if testkit.InBubble() {
		cfg.inMemory = inMemory(t)
	}
	for _, c := range change {
		c(&cfg)
	}
	m, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	return m, r
}

func tags(id string) Tags {
	return Tags{
		NodeID:          id,
		ClusterName:     "C",
		BrokerGroup:     "g",
		ClientAddr:      "127.0.0.1:1" + id[1:],
		RaftAddr:        "127.0.0.1:2" + id[1:],
		Version:         "v",
		BootstrapExpect: 3,
	}
}

func addr(m *Membership) string { return m.Self().GossipAddr }

// view is m's members in short: "n1=alive n2=failed".
func view(m *Membership) string {
	var b strings.Builder
	for i, x := range m.Members() {
		if i > 0 {
			b.WriteByte(' ')
		}
		fmt.Fprintf(&b, "%s=%s", x.NodeID, x.State)
	}
	return b.String()
}

func wantView(t *testing.T, m *Membership, want string) {
	t.Helper()
	within(t, m.nodeID+" sees "+want, func() (bool, string) { v := view(m); return v == want, v })
}

func three(t *testing.T) (a, b, c *Membership) {
	t.Helper()
	a, _ = open(t, tags("n1"))
	b, _ = open(t, tags("n2"))
	c, _ = open(t, tags("n3"))
	for _, m := range []*Membership{b, c} {
		if n, err := m.Join([]string{addr(a)}); n != 1 || err != nil {
			t.Fatalf("join: %d, %v", n, err)
		}
	}
	for _, m := range []*Membership{a, b, c} {
		wantView(t, m, "n1=alive n2=alive n3=alive")
	}
	return a, b, c
}

func TestJoinAndTags(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	changed := make(chan struct{}, 100)
	a.OnChange(func() { changed <- struct{}{} })
	if err := c.UpdateTags(func(x *Tags) {
		x.ClusterID, x.LeaderTerm, x.HasData = "id-1", 7, true
		x.NodeID, x.ClusterName = "other", "other" // fixed
	}); err != nil {
		t.Fatal(err)
	}
	want := tags("n3")
	want.ClusterID, want.LeaderTerm, want.HasData = "id-1", 7, true
	for _, m := range []*Membership{a, b, c} {
		within(t, "tags of n3", func() (bool, string) {
			x := m.Members()[2]
			return x.Tags == want && x.GossipAddr == addr(c), fmt.Sprintf("%+v", x)
		})
	}
	select {
	case <-changed:
	case <-time.After(time.Minute):
		t.Error("no change was reported")
	}
	if err := c.UpdateTags(func(x *Tags) {
		x.Version = strings.Repeat("v", 600)
	}); err == nil || !strings.Contains(err.Error(), "512") {
		t.Errorf("tags beyond 512 bytes: %v", err)
	}
	if got := c.Self().Version; got != "v" {
		t.Errorf("version after a refused change is %d bytes", len(got))
	}
}

func TestFailedStaysListedAndComesBack(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		a, b, c := three(t)
		old := addr(c)
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		for _, m := range []*Membership{a, b} {
			wantView(t, m, "n1=alive n2=alive n3=failed")
			if x := m.Members()[2]; x.Tags != tags("n3") || x.GossipAddr != old || time.Since(x.Since) > time.Minute {
				t.Errorf("failed member %+v", x)
			}
		}
		// The same address again. The new node knows no peers, so the others have to contact the failed one.
		d, _ := open(t, tags("n3"), func(c *Config) { c.BindAddr = old })
		for _, m := range []*Membership{a, b, d} {
			wantView(t, m, "n1=alive n2=alive n3=alive")
		}
	})
}

func TestAnnounceLeave(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		a, b, c := three(t)
		for _, leaving := range []bool{true, false} {
			if err := c.AnnounceLeave(leaving); err != nil {
				t.Fatal(err)
			}
			for _, m := range []*Membership{a, b, c} {
				within(t, fmt.Sprint("n3 alive and leaving: ", leaving), func() (bool, string) {
					x := m.Members()[2]
					return x.State == Alive && x.Leaving == leaving, fmt.Sprintf("%+v", x)
				})
			}
		}
	})
}

func TestLeave(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		a, b, c := three(t)
		old := addr(c)
		if err := c.Leave(5 * time.Second); err != nil {
			t.Fatal(err)
		}
		if err := c.Leave(time.Second); err != nil {
			t.Errorf("second leave: %v", err)
		}
		for _, m := range []*Membership{a, b} {
			wantView(t, m, "n1=alive n2=alive n3=left")
		}
		if got := c.Self().State; got != Left {
			t.Errorf("own state %s", got)
		}
		if err := errors.Join(c.Close(), c.Close()); err != nil {
			t.Error(err)
		}
		if err := c.UpdateTags(func(*Tags) {}); !errors.Is(err, ErrClosed) {
			t.Errorf("tags after close: %v", err)
		}
		if _, err := c.Join([]string{addr(a)}); !errors.Is(err, ErrClosed) {
			t.Errorf("join after close: %v", err)
		}
		// It may come back, here with a new address at once.
		d, _ := open(t, tags("n3"))
		d.KeepJoining([]string{addr(a)})
		for _, m := range []*Membership{a, b, d} {
			wantView(t, m, "n1=alive n2=alive n3=alive")
		}
		if addr(d) == old {
			t.Error("the test wanted another address")
		}
		e, _ := open(t, tags("n4"))
		e.Close()
		if err := e.Leave(time.Second); !errors.Is(err, ErrClosed) {
			t.Errorf("leave after close: %v", err)
		}
	})
}

// F59: a node restarts with another address before gossip has missed it.
func TestRestartWithNewAddressTakesItsNameOver(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		a, b, c := three(t)
		c.Close()
		moved := tags("n3")
		moved.ClientAddr = "127.0.0.1:999"
		d, refused := open(t, moved)
		d.KeepJoining([]string{addr(a), addr(b)})
		for _, m := range []*Membership{a, b, d} {
			within(t, "n3 at its new address", func() (bool, string) {
				x := m.Members()[2]
				return x.State == Alive && x.GossipAddr == addr(d) && x.ClientAddr == moved.ClientAddr,
					fmt.Sprintf("%+v",
						x)
			})
		}
		if refused.count("n3", ErrNameConflict) > 1 {
			t.Error("the conflict was reported more than once")
		}
	})
}

// A node that comes back at once at another address, with its data folder, does not wait until the
// old one is found dead.
func TestMovedAtOnce(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		slow := func(c *Config) { c.ProbeInterval = 20 * time.Second } // no node is declared dead in this test
		before := tags("n3")
		before.Incarnation = "same"
		var all []*Membership
		for _, x := range []Tags{tags("n1"), tags("n2"), before} {
			m, _ := open(t, x, slow)
			if len(all) > 0 {
				if _, err := m.Join([]string{addr(all[0])}); err != nil {
					t.Fatal(err)
				}
			}
			all = append(all, m)
		}
		wantView(t, all[0], "n1=alive n2=alive n3=alive")
		wantView(t, all[1], "n1=alive n2=alive n3=alive")
		if err := all[2].Close(); err != nil {
			t.Fatal(err)
		}
		moved, _ := open(t, before, slow)
		moved.KeepJoining([]string{addr(all[0])})
		for _, m := range all[:2] {
			within(t, "n3 at its new address", func() (bool, string) {
				x := m.Members()[2]
				return x.State == Alive && x.GossipAddr == addr(moved), fmt.Sprintf("%+v", x)
			})
		}
	})
}

func TestSecondNodeWithTheSameIDIsRefused(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		a, ra := open(t, tags("n1"))
		b, rb := open(t, tags("n2"))
		if _, err := b.Join([]string{addr(a)}); err != nil {
			t.Fatal(err)
		}
		wantView(t, a, "n1=alive n2=alive")
		twin := tags("n2")
		twin.ClientAddr = "127.0.0.1:999"
		d, rd := open(t, twin)
		d.KeepJoining([]string{addr(a)})
		within(t, "all report the conflict", func() (bool, string) {
			x, y, z := ra.count("n2", ErrNameConflict), rb.count("n2", ErrNameConflict), rd.count("n2", ErrNameConflict)
			return x > 0 && z > 0, fmt.Sprint(x, y, z)
		})
		// The node with the same name tries to join all the time and is refused while the first one is alive.
		deadline := time.Now().Add(8 * beat)
		for time.Now().Before(deadline) {
			if x := a.Members()[1]; x.GossipAddr != addr(b) || x.ClientAddr != tags("n2").ClientAddr {
				t.Fatalf("the twin got in: %+v", x)
			}
			time.Sleep(5 * time.Millisecond)
		}
		if n := ra.count("n2", ErrNameConflict); n != 1 {
			t.Errorf("reported %d times", n)
		}
		within(t, "the refused node is listed", func() (bool, string) {
			all := a.Refused()
			ok := len(all) == 1 && all[0].NodeID == "n2" && all[0].GossipAddr == addr(d) &&
				errors.Is(all[0].Reason, ErrNameConflict)
			return ok, fmt.Sprint(all)
		})
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		within(t, "and forgotten when it has gone", func() (bool, string) {
			return len(a.Refused()) == 0, fmt.Sprint(a.Refused())
		})
	})
}

func TestOtherClusterIsRefused(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name       string
		ours, them func(*Tags)
		says       string
	}{
		{"name", func(*Tags) {}, func(x *Tags) { x.ClusterName = "D" }, `"D"`},
		{"id", func(x *Tags) { x.ClusterID = "id-1" }, func(x *Tags) { x.ClusterID = "id-2" }, "id-2"},
		{"name, same node id", func(*Tags) {}, func(x *Tags) { x.ClusterName, x.NodeID = "D", "n1" }, `"D"`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			testkit.Bubble(t, func(t *testing.T) {
				ours, theirs := tags("n1"), tags("n9")
				tt.ours(&ours)
				tt.them(&theirs)
				a, ra := open(t, ours)
				x, rx := open(t, theirs)
				n, err := x.Join([]string{addr(a)})
				if n != 0 || !errors.Is(err, ErrOtherCluster) {
					t.Fatalf("join: %d, %v", n, err)
				}
				within(t, "both report it", func() (bool, string) {
					i, j := ra.count(theirs.NodeID, ErrOtherCluster), rx.count(ours.NodeID, ErrOtherCluster)
					return i > 0 && j > 0, fmt.Sprint(i, j)
				})
				ra.mu.Lock()
				defer ra.mu.Unlock()
				if !strings.Contains(ra.all[0].err.Error(), tt.says) {
					t.Errorf("reason: %v", ra.all[0].err)
				}
				if v := view(a); v != "n1=alive" {
					t.Errorf("our members: %s", v)
				}
			})
		})
	}
}

// A node that was let in before it was known to be another cluster's disappears when that is known.
func TestClusterIDLearntLater(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		a, ra := open(t, tags("n1"))
		other := tags("n2")
		other.ClusterID = "id-2"
		b, _ := open(t, other)
		if _, err := b.Join([]string{addr(a)}); err != nil {
			t.Fatal(err)
		}
		wantView(t, a, "n1=alive n2=alive")
		if err := a.UpdateTags(func(x *Tags) { x.ClusterID = "id-1" }); err != nil {
			t.Fatal(err)
		}
		if v := view(a); v != "n1=alive" {
			t.Errorf("members: %s", v)
		}
		wantView(t, b, "n2=alive")
		within(t, "report", func() (bool, string) { return ra.count("n2", ErrOtherCluster) == 1, "" })
		// It doesn't keep a node of ours from joining through a.
		c, _ := open(t, func() Tags { x := tags("n3"); x.ClusterID = "id-1"; return x }())
		if _, err := c.Join([]string{addr(a)}); err != nil {
			t.Fatal(err)
		}
		wantView(t, c, "n1=alive n3=alive")
		wantView(t, a, "n1=alive n3=alive")
	})
}

func TestKeepJoiningUntilMetAndWhenAlone(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		l := testkit.Listen(t) // a free port, for the node that comes later
		later := l.Addr().String()
		l.Close()
		a, _ := open(t, tags("n1"))
		a.KeepJoining([]string{addr(a), later})
		b, _ := open(t, tags("n2"), func(c *Config) { c.BindAddr = later })
		wantView(t, a, "n1=alive n2=alive")
		b.Close()
		wantView(t, a, "n1=alive n2=failed")
		c, _ := open(t, tags("n3"), func(c *Config) { c.BindAddr = later })
		wantView(t, a, "n1=alive n2=failed n3=alive")
		wantView(t, c, "n1=alive n3=alive")
	})
}

// Close must not wait for a peer that accepts and says nothing.
func TestCloseWhileJoiningASilentPeer(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		l := testkit.Listen(t)
		defer l.Close()
		accepted := make(chan struct{}, 10)
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				defer c.Close()
				accepted <- struct{}{}
			}
		}()
		a, _ := open(t, tags("n1"))
		a.KeepJoining([]string{l.Addr().String()})
		<-accepted
		start := time.Now()
		a.Close()
		if d := time.Since(start); d > 2*time.Second {
			t.Errorf("close took %s", d)
		}
	})
}

// The tags change several times just after an election, and closed gossip can send none of those changes.
func TestCloseWhileTagsSpread(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		a, _, _ := three(t)
		for _, version := range []string{"first", "second"} {
			if err := a.UpdateTags(func(tags *Tags) { tags.Version = version }); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		began := time.Now()
		if err := a.Close(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > spreadTimeout {
			t.Errorf("Close took %s of simulated time, want at most the one wait that had begun", took)
		}
	})
}

// A leader refuses messages as long as a follower's tags say that its disk is full.
func TestTagsThatChangeDuringAShortCutArriveSoonAfterIt(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		a, b, c := three(t)
		port, _ := memoryPorts.Load(addr(c))
		mute := &port.(*memoryPort).mute
		for round := range 40 {
			full, cut := round%2 == 0, time.Duration(1+round/10)*beat
			mute.Store(true)
			if err := c.UpdateTags(func(tags *Tags) { tags.DiskFull = full }); err != nil {
				t.Fatal(err)
			}
			time.Sleep(cut)
			mute.Store(false)
			time.Sleep(2 * beat)
			for _, m := range []*Membership{a, b} {
				if seen, _ := m.Member("n3"); seen.DiskFull != full {
					t.Fatalf("round %d: %s has the earlier tags two probe intervals after a cut of %s", round, m.nodeID,
						cut)
				}
			}
			time.Sleep(20 * beat) // The next round begins when gossip is quiet.
		}
	})
}

func TestOpenErrors(t *testing.T) {
	t.Parallel()
	a, _ := open(t, tags("n1"))
	for _, tt := range []struct {
		name string
		cfg  Config
		says string
	}{
		{"no node id", Config{Tags: Tags{ClusterName: "C"}, BindAddr: "127.0.0.1:0"}, "node id"},
		{"no cluster", Config{Tags: Tags{NodeID: "n"}, BindAddr: "127.0.0.1:0"}, "cluster name"},
		{"bad bind", Config{Tags: tags("n2"), BindAddr: "127.0.0.1"}, "127.0.0.1"},
		{"port in use", Config{Tags: tags("n2"), BindAddr: addr(a)}, "in use"},
		{"advertise nothing", Config{Tags: tags("n2"), BindAddr: "127.0.0.1:0", AdvertiseAddr: ":7000"}, "advertise"},
		{"long tags", Config{
			Tags:     Tags{NodeID: "n", ClusterName: strings.Repeat("c", 600)},
			BindAddr: "127.0.0.1:0",
		}, "512"},
	} {
		m, err := Open(tt.cfg)
		if err == nil {
			m.Close()
			t.Errorf("%s: no error", tt.name)
		} else if !strings.Contains(err.Error(), tt.says) {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}

// Each node learns how far the clocks of the others are from its own.
func TestClockAhead(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		off := map[string]time.Duration{"n1": 0, "n2": -10 * time.Minute, "n3": time.Hour}
		var all []*Membership
		for _, id := range []string{"n1", "n2", "n3"} {
			m, _ := open(t, tags(id), func(c *Config) {
				c.Now = func() time.Time { return time.Now().Add(off[id]) }
			})
			if len(all) > 0 {
				if _, err := m.Join([]string{addr(all[0])}); err != nil {
					t.Fatal(err)
				}
			}
			all = append(all, m)
		}
		for _, m := range all {
			within(t, "the others' clocks are measured", func() (bool, string) {
				members, ok := m.Members(), true
				for _, x := range members {
					want := off[x.NodeID] - off[m.Self().NodeID]
					ok = ok && (x.ClockAhead-want).Abs() < time.Minute
				}
				return ok && len(members) == 3, fmt.Sprint(members)
			})
		}
	})
}

// Every change of tags raises a node's incarnation in memberlist, and a restart begins at 1 again. The node that
// stays up remembers the others as dead with their high ones.
func TestRestartsWithLowerIncarnations(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		a, b, c := three(t)
		for term := range uint64(5) {
			for i, m := range []*Membership{b, c} {
				if err := m.UpdateTags(func(tags *Tags) { tags.LeaderTerm = term + 1 }); err != nil {
					t.Fatal(err)
				}
				within(t, "the new tags", func() (bool, string) {
					return a.Members()[i+1].LeaderTerm == term+1, view(a)
				})
			}
		}
		second, third := addr(b), addr(c)
		if err := errors.Join(b.Close(), c.Close()); err != nil {
			t.Fatal(err)
		}
		wantView(t, a, "n1=alive n2=failed n3=failed")
		b, _ = open(t, tags("n2"), func(c *Config) { c.BindAddr = second })
		c, _ = open(t, tags("n3"), func(c *Config) { c.BindAddr = third })
		b.KeepJoining([]string{third}) // they meet each other, not the node that could tell them of their death
		for _, m := range []*Membership{a, b, c} {
			wantView(t, m, "n1=alive n2=alive n3=alive")
		}
		within(t, "the tags of the new start", func() (bool, string) {
			return a.Members()[1].LeaderTerm == 0 && a.Members()[2].LeaderTerm == 0, fmt.Sprint(a.Members())
		})
	})
}
