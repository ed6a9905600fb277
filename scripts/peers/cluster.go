package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// cluster is the nodes of one system, with their data and the ways between them.
type cluster struct {
	*machine
	dir       string
	internal  []int          // ports at which nodes take connections from other nodes
	cleanUp   []func() error // after the nodes have ended
	tidy      func() error   // after each turn, not measured
	retention time.Duration  // of the workload
	connect   connector      // for workloads
	addresses []string       // of RocketMQ's name server, or of JetStream's servers
	members   []raftmqNode   // nil unless the system is RaftMQ
	warm      bool           // its JVMs have had their warm-up

	mu    sync.Mutex // guards the elements of nodes while an event may restart a node
	nodes []*exec.Cmd
}

func (m *machine) newCluster() (*cluster, error) {
	dir, err := os.MkdirTemp(m.dir, "")
	if err != nil {
		return nil, err
	}
	c := &cluster{machine: m, dir: dir, tidy: func() error { return nil }}
	c.cleanUp = append(c.cleanUp, func() error { return os.RemoveAll(dir) })
	return c, nil
}

func (c *cluster) path(name ...any) string { return filepath.Join(c.dir, fmt.Sprint(name...)) }

// launch starts a node in the work tree, under the limit of the disk.
func (c *cluster) launch(args ...string) error {
	if c.cgroup != "" {
		args = append([]string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, c.cgroup}, args...)
	}
	cmd, err := c.startProcess(len(c.nodes), args)
	if err == nil {
		c.nodes = append(c.nodes, cmd)
	}
	return err
}

func (c *cluster) startProcess(node int, args []string) (*exec.Cmd, error) {
	log, err := os.OpenFile(c.path(node, ".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = root, log, log
	// In a process group of its own, a node does not get the terminal's interrupt, which would fail the turn.
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	return cmd, cmd.Start()
}

// kill ends a node on purpose.
func (c *cluster) kill(node int) {
	_ = c.nodes[node].Process.Kill() // it may have ended already
	_ = c.nodes[node].Wait()         // the signal is its exit status
}

// restart starts a node that was killed.
func (c *cluster) restart(node int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	cmd, err := c.startProcess(node, c.nodes[node].Args)
	if err == nil {
		c.nodes[node] = cmd
	}
	return err
}

// running returns the process ids of the nodes that were not killed on purpose, by node.
func (c *cluster) running() map[int]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	pids := map[int]int{}
	for node, cmd := range c.nodes {
		if cmd.ProcessState == nil {
			pids[node] = cmd.Process.Pid
		}
	}
	return pids
}

// between notes that a node listens for other nodes at a port, and returns the address that they are to use.
func (c *cluster) between(port int) (string, error) {
	c.internal = append(c.internal, port)
	if c.delay == 0 {
		return loopback(port), nil
	}
	address := loopback(c.ports(1))
	stop, err := forward(address, loopback(port), c.delay)
	if err == nil {
		c.cleanUp = append(c.cleanUp, stop)
	}
	return address, err
}

// await repeats try until the nodes have started far enough for it.
func (c *cluster) await(ctx context.Context, try func() error) error {
	for deadline := time.Now().Add(5 * time.Minute); ; time.Sleep(200 * time.Millisecond) {
		err := try()
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
		if _, ended := c.cpu(); ended != nil {
			return ended
		}
	}
}

// stop kills the nodes and deletes their data.
func (c *cluster) stop() (err error) {
	for _, cmd := range c.nodes {
		_ = cmd.Process.Kill() // it may have ended with its peer
	}
	for _, cmd := range c.nodes {
		_ = cmd.Wait() // the signal is its exit status
	}
	for _, clean := range c.cleanUp {
		err = errors.Join(err, clean())
	}
	return err
}

// logs is the end of each node's log, to explain a failure.
func (c *cluster) logs() (all error) {
	for i := range c.nodes {
		log, err := os.ReadFile(c.path(i, ".log"))
		all = errors.Join(all, err, fmt.Errorf("the log of node %d ends with:\n%s", i, log[max(0, len(log)-1000):]))
	}
	return all
}

// copyLogs keeps what the nodes have printed, as n1.log and so on.
func (c *cluster) copyLogs(dir string) error {
	for i := range c.nodes {
		log, err := os.ReadFile(c.path(i, ".log"))
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint("n", i+1, ".log")), log, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// size is the space that the data takes on the disk.
func (c *cluster) size() (bytes int64) {
	_ = filepath.Walk(c.dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // nodes delete files meanwhile
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return bytes
}

// usage is what the nodes have used so far.
type usage struct {
	cpu     time.Duration
	written int64 // bytes, by the whole machine
	sent    traffic
}

// traffic is the bytes of both directions, by connection between two nodes.
type traffic map[string]int64

func (t traffic) since(before traffic) (sum int64) {
	for connection, bytes := range t {
		sum += bytes - before[connection]
	}
	return sum
}

// settled returns the usage when all followers have their messages, and the disk has all that is in the page cache.
func (c *cluster) settled(ctx context.Context) (u usage, err error) {
	const pause, idleBytes = 100 * time.Millisecond, 64 << 10
	if u.sent, err = c.sent(ctx); err != nil {
		return u, err
	}
	for range 10 * time.Second / pause {
		time.Sleep(pause)
		before := u.sent
		if u.sent, err = c.sent(ctx); err != nil {
			return u, err
		}
		if u.sent.since(before) < idleBytes {
			break
		}
	}
	syscall.Sync()
	if u.cpu, err = c.cpu(); err == nil {
		u.written, err = c.disk.written()
	}
	return u, err
}

// cpu is the CPU time of the nodes. It fails if one has ended.
func (c *cluster) cpu() (sum time.Duration, err error) {
	for node, pid := range c.running() {
		used, err := processorTime(fmt.Sprint("/proc/", pid))
		if err != nil {
			return 0, fmt.Errorf("node %d: %w", node, err)
		}
		sum += used
	}
	return sum, nil
}

var socketBytes = regexp.MustCompile(`bytes_(?:acked|received):(\d+)`)

// sent asks the kernel, which counts without slowing the nodes. The headers of TCP and IP are not included.
func (c *cluster) sent(ctx context.Context) (traffic, error) {
	if len(c.internal) == 0 {
		return nil, nil
	}
	var filter []string
	for _, port := range c.internal {
		filter = append(filter, fmt.Sprint("sport = :", port))
	}
	out, err := output(ctx, "ss", "--no-header", "--oneline", "--numeric", "--tcp", "--info", "state", "established",
		"( "+strings.Join(filter, " or ")+" )")
	if err != nil {
		return nil, err
	}
	sent := traffic{}
	for line := range strings.Lines(string(out)) {
		ends := strings.Join(strings.Fields(line)[2:4], " ")
		for _, found := range socketBytes.FindAllStringSubmatch(line, -1) {
			n, err := strconv.ParseInt(found[1], 10, 64)
			if err != nil {
				return nil, err
			}
			sent[ends] += n
		}
	}
	return sent, nil
}
