package e2e

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"raftmq/jepsen"
	"raftmq/jepsen/cluster"
)

// freePort is an address for something else than a node, this test's until it ends.
func freePort(t *testing.T) string {
	t.Helper()
	return freePorts(t, 1).Addresses(1).Client
}

// startHAProxy runs HAProxy with the example's settings in front of c. It ends with the test.
func startHAProxy(t *testing.T, c *cluster.Cluster, bind string) {
	example, err := os.ReadFile("../../scripts/haproxy/haproxy.cfg")
	if err != nil {
		t.Fatal(err)
	}
	settings := regexp.MustCompile(`(?m)^  server n\d .*\n`).ReplaceAllString(string(example), "")
	settings = regexp.MustCompile(`(?m)^  bind .*`).ReplaceAllString(settings, "  bind "+bind)
	for _, n := range c.Nodes() {
		_, port, err := net.SplitHostPort(n.Addrs.HTTP)
		if err != nil {
			t.Fatal(err)
		}
		settings += fmt.Sprintf("  server %s %s port %s\n", n.ID, n.Addrs.Client, port)
	}
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	cmd := exec.Command("haproxy", "-db", "-f", file)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("haproxy: %s", out.String())
		}
	})
}

// noticed is when a killed leader's connections have ended for all clients, also on a busy machine.
const noticed = 500 * time.Millisecond

// goPull is how long a Go client waits for the answer to a pull, whatever becomes of the
// connection, with what it then pauses.
const goPull = 33 * time.Second

// TestHAProxy: with --leader-address and a real HAProxy stock Go clients are through again within a
// second of an election after SIGKILL of the leader, where they otherwise wait until they ask for
// routes, up to 30 s: HAProxy holds their requests until there is a leader. No send fails that
// began after the kill. Requests in flight on the dead connection are the client's to repeat: it
// notices that the connection has ended and does not tell those that wait on it, so that a send
// hangs for its timeout (3 s) and is then tried again if it is a synchronous one.
// Java clients: scripts/test-java.
func TestHAProxy(t *testing.T) {
	nightly(t)
	t.Parallel()
	if _, err := exec.LookPath("haproxy"); err != nil {
		t.Skip("install haproxy")
	}
	address := freePort(t)
	c := startCluster(t, cluster.Config{Flags: append(jepsen.DefaultFlags(), "--leader-address", address)})
	startHAProxy(t, c, address)
	topic := topicName(t)
	createTopic(t, c, topic, gapQueues)
	l := startGapLoad(t, c, topic)
	const promised, tries = time.Second, 3
	for try := 1; ; try++ {
		killed, election, old := leave(t, c, "kill")
		eventually(t, 3*time.Minute, "sends and pulls continue", func() bool {
			return l.going("sync", killed) && l.going("async", killed) && l.going("pull", killed)
		})
		late := ""
		for _, k := range []string{"sync", "async", "pull"} {
			if g := l.kinds[k].gap(killed); g.after > election+promised {
				late += fmt.Sprintf("%s: a success after %v; ", k, g.after)
			}
		}
		if try == 1 {
			l.settle(t) // push too, which is not waited for again
			if g := l.kinds["push"].gap(killed); g.longest > election+goPull+10*time.Second {
				t.Errorf("push: %v without a message", g.longest)
			}
		}
		t.Logf("a leader after %.2f s%s", election.Seconds(), l.table(killed))
		if o, ok := l.kinds["sync"].failure(killed.Add(-time.Second)); ok {
			late += fmt.Sprintf("a synchronous send failed after %v: %v; ", o.end.Sub(killed), o.err)
		}
		if o, ok := l.kinds["async"].failure(killed.Add(noticed)); ok && election < 2*time.Second {
			// one that waits has 3 s
			late += fmt.Sprintf("an asynchronous send that was begun %v after the leader's end failed: %v; ",
				o.begin.Sub(killed), o.err)
		}
		if err := old.Start(); err != nil {
			t.Fatal(err)
		}
		if late == "" {
			break
		}
		// On a machine that is busy enough, checks and clients are late: three times in a row they are not by chance.
		if late = fmt.Sprintf("try %d: a leader after %v; %s", try, election, late); try == tries {
			t.Error(late)
			break
		}
		t.Log(late)
		if _, err := c.WaitServing(withTimeout(t, time.Minute)); err != nil {
			t.Fatal(err)
		}
	}
	l.stop()
	if _, err := c.WaitConverged(withTimeout(t, time.Minute)); err != nil {
		t.Error(err)
	}
}

// TestLeaderChangeGaps measures what stock Go clients feel of a change of leader in each of the
// ways to run a cluster, for README's table. Nothing is asserted but that all clients continue.
// clientsPollRoutes is how long a stock client takes to have asked for its routes again, in a group that has
// been calm for ten seconds.
const clientsPollRoutes = 42 * time.Second

func TestLeaderChangeGaps(t *testing.T) {
	nightly(t)
	if !extended() {
		t.Skip("a measurement: RAFTMQ_E2E_EXTENDED=1")
	}
	for _, way := range []string{"plain", "standby", "forward", "haproxy", "haproxy-forward"} {
		for _, how := range []string{"kill", "pause", "transfer", "drain"} {
			t.Run(way+"/"+how, func(t *testing.T) {
				flags, address := jepsen.DefaultFlags(), freePort(t)
				if strings.HasSuffix(way, "forward") {
					flags = append(flags, "--forward-writes")
				}
				if way == "standby" {
					flags = append(flags, "--standby-names")
				}
				proxied := strings.HasPrefix(way, "haproxy")
				if proxied {
					if _, err := exec.LookPath("haproxy"); err != nil {
						t.Skip("install haproxy")
					}
					flags = append(flags, "--leader-address", address)
				}
				c := startCluster(t, cluster.Config{Flags: flags})
				if proxied {
					startHAProxy(t, c, address)
				}
				topic := topicName(t)
				createTopic(t, c, topic, gapQueues)
				l := startGapLoad(t, c, topic)
				time.Sleep(clientsPollRoutes) // no event says when they have; a leader rarely dies earlier
				change, election, _ := leave(t, c, how)
				l.settle(t)
				l.stop()
				t.Logf("a leader after %.2f s%s", election.Seconds(), l.table(change))
				if how == "kill" && (way == "plain" || way == "standby") {
					l.within(t, change, "push", 3*time.Second)
				}
				if how == "kill" && way == "standby" {
					l.within(t, change, "sync", 2*time.Second)
				}
			})
		}
	}
}
