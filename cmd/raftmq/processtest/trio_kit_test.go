package processtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/transport/api"
)

// trio is a cluster of three processes.
type trio struct {
	t       *testing.T
	dirs    [3]string
	ports   [3]int
	more    []string
	own     func(i int) []string // flags of one node; nil: none
	servers [3]*server
}

func startTrio(t *testing.T, dirs [3]string, more ...string) *trio {
	t.Helper()
	c := &trio{t: t, dirs: dirs, more: more}
	c.startAll()
	return c
}

func (c *trio) startAll() {
	c.t.Helper()
	for i := range c.ports {
		c.ports[i] = freePorts(c.t, 3)
	}
	for i := range c.servers {
		c.start(i)
	}
}

func (c *trio) start(i int) {
	c.t.Helper()
	var join []string
	for k, p := range c.ports {
		if k != i {
			join = append(join, fmt.Sprintf("127.0.0.1:%d", p+2))
		}
	}
	more := c.more
	if c.own != nil {
		more = append(c.own(i), more...)
	}
	more = slices.Concat(steady, more)
	c.servers[i] = startServer(c.t,
		serverArgs(c.dirs[i], c.ports[i],
			append([]string{"--node-id", fmt.Sprintf("n%d", i+1), "--bootstrap-expect", "3",
				"--join", strings.Join(join, ",")}, more...)...)...)
}

func (c *trio) kill(i int) {
	c.t.Helper()
	if err := c.servers[i].cmd.Process.Kill(); err != nil {
		c.t.Fatal(err)
	}
	<-c.servers[i].done
}

func (c *trio) addr(i int) string { return fmt.Sprintf("127.0.0.1:%d", c.ports[i]) }

// nameServers is the flag of the tools.
func (c *trio) nameServers() string {
	return fmt.Sprintf("--name-servers=%s;%s;%s", c.addr(0), c.addr(1), c.addr(2))
}

// await polls the statuses until ok likes them.
func (c *trio) await(what string, ok func(s [3]*api.NodeStatus) bool) (s [3]*api.NodeStatus) {
	c.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
		whole := true
		for i := range s {
			s[i] = nodeStatusOf(c.addr(i))
			whole = whole && s[i] != nil
		}
		if whole && ok(s) {
			return s
		}
		if time.Now().After(deadline) {
			for i := range c.servers {
				c.t.Logf("n%d: %+v\n%s", i+1, s[i], tail(c.servers[i].stderr.String()))
			}
			c.t.Fatalf("waited for %s", what)
		}
	}
}

func tail(s string) string { return s[max(0, len(s)-4000):] }

// healthy waits for a leader that all follow, and returns its number.
func (c *trio) healthy() (leader int) {
	c.t.Helper()
	c.await("a leader", func(s [3]*api.NodeStatus) bool {
		for i := range s {
			if s[i].Ready {
				leader = i
			}
		}
		for i := range s {
			if s[i].LeaderID != fmt.Sprintf("n%d", leader+1) || s[i].LogMax != s[leader].LogMax || !s[leader].Ready {
				return false
			}
		}
		return true
	})
	return leader
}
