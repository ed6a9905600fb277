package processtest

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

var (
	siteRoundTrip = flag.Duration("site-round-trip", 0, "measure a member with --never-vote that is this far away")
	siteRounds    = flag.Int("site-rounds", 3, "how often to measure each variant")
	siteRate      = flag.String("site-rate", "5000", "how many messages to send per second")
	siteDisk      = flag.String("site-disk", "", "folder on another disk for the member's data")
	siteLoad      = flag.Duration("site-load", 5*time.Second, "how long each measurement sends")
)

// delayedPort forwards connections to a port on loopback, and holds each byte for a time in each direction.
// carried counts the bytes.
func delayedPort(t *testing.T, port int, delay time.Duration, carried *atomic.Int64) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for a, err := l.Accept(); err == nil; a, err = l.Accept() {
			b, err := net.Dial("tcp", loopback(port))
			if err != nil {
				_ = a.Close()
				continue
			}
			go carryLate(a, b, delay, carried)
			go carryLate(b, a, delay, carried)
		}
	}()
	return l.Addr().String()
}

func carryLate(to, from net.Conn, delay time.Duration, carried *atomic.Int64) {
	type piece struct {
		bytes []byte
		due   time.Time
	}
	way := make(chan piece, 4096)
	go func() {
		defer close(way)
		for buf := make([]byte, 256<<10); ; {
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			carried.Add(int64(n))
			way <- piece{slices.Clone(buf[:n]), time.Now().Add(delay)}
		}
	}()
	for p := range way {
		time.Sleep(time.Until(p.due))
		_, _ = to.Write(p.bytes) // After an error the reader of the other direction ends too.
	}
	_ = to.Close()
}

// watchLag returns, when ctx has ended, the longest time that a member took to apply what the leader had applied, and
// the largest lag that the leader has reported.
func watchLag(ctx context.Context, leader, member string) (seen, reported time.Duration) {
	type mark struct {
		at    time.Time
		index uint64
	}
	var open []mark
	for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		asked := time.Now()
		l, m := nodeStatusOf(leader), nodeStatusOf(member)
		if l == nil {
			continue
		}
		for _, p := range l.Peers {
			reported = max(reported, time.Duration(p.LagMillis)*time.Millisecond)
		}
		if open = append(open, mark{asked, l.AppliedIndex}); m != nil {
			seen = max(seen, time.Since(open[0].at))
			open = slices.DeleteFunc(open, func(k mark) bool { return k.index <= m.AppliedIndex })
		}
	}
	return seen, reported
}

// TestDistantSite measures three voters by turns: alone, with a member beside them, and with one far away. The second
// variant shows what the fourth process costs on this machine. It only reports.
func TestDistantSite(t *testing.T) {
	if *siteRoundTrip == 0 {
		t.Skip("it needs -site-round-trip")
	}
	for round := range *siteRounds {
		t.Run(fmt.Sprint(round, " no member"), func(t *testing.T) { measureSite(t, false, 0) })
		t.Run(fmt.Sprint(round, " beside"), func(t *testing.T) { measureSite(t, true, 0) })
		t.Run(fmt.Sprint(round, " far away"), func(t *testing.T) { measureSite(t, true, *siteRoundTrip) })
	}
}

func measureSite(t *testing.T, withMember bool, roundTrip time.Duration) {
	s, port := startSite(t), freePorts(t, 3)
	var carried atomic.Int64
	if withMember {
		dir, err := os.MkdirTemp(*siteDisk, "site")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = os.RemoveAll(dir) })
		startServer(t, serverArgs(filepath.Join(dir, "d"), port, "--node-id=n4", "--never-vote",
			"--join", loopback(s.ports[0]+2), "--client-advertise", delayedPort(t, port, roundTrip/2, &carried),
			"--raft-advertise", delayedPort(t, port+1, roundTrip/2, &carried))...)
		s.must(0, "", "cluster", "wait", "--nodes", "n4")
	}
	s.must(0, "", "topic", "create", "t")
	leader := s.healthy()
	var changes []time.Duration
	for i := range 21 {
		began := time.Now()
		s.must(leader, "", "group", "set", fmt.Sprint("g", i))
		changes = append(changes, time.Since(began))
	}
	slices.Sort(changes)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	lag := make(chan string, 1)
	go func() {
		seen, reported := watchLag(ctx, s.addr(leader), loopback(port))
		lag <- fmt.Sprintf("behind at most %v (the leader reports %v)", seen.Round(time.Millisecond), reported)
	}()
	bench := startServer(t, "bench", "--topic=t", "--rate", *siteRate, "--warmup=1s", "--duration",
		siteLoad.String(), "--json", s.nameServers())
	<-bench.done
	cancel()
	var result struct {
		Produce struct {
			MessagesPerSecond float64
			LatencyMillis     struct{ P50, P99 float64 }
		}
	}
	if err := json.Unmarshal([]byte(bench.stdout.String()), &result); err != nil || bench.err != nil {
		t.Fatalf("%v, %v: %s", bench.err, err, bench.stderr.String())
	}
	load, _ := os.ReadFile("/proc/loadavg")
	lastMinute, _, _ := strings.Cut(string(load), " ")
	p := result.Produce
	t.Logf("%.0f messages/s, p50 %.2f ms, p99 %.2f ms; a new group takes %v; %s; %d kB to it; load average %s",
		p.MessagesPerSecond, p.LatencyMillis.P50, p.LatencyMillis.P99, changes[10].Round(100*time.Microsecond), <-lag,
		carried.Load()/1000, lastMinute)
}
