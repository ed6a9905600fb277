package processtest

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/cmd/raftmq/app"
	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/scripts/testkit"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// sendFault is what a lossyPort does with a send.
type sendFault int

const (
	loseSend sendFault = iota + 1
	loseAnswer
)

// lossyPort forwards to a client port on loopback, and breaks the connection at chosen sends of a restore.
type lossyPort struct {
	net.Listener

	mu     sync.Mutex        // guards what follows
	stored int               // sends that the node has taken
	faults map[int]sendFault // by the number of sends that were stored before; each happens once
	lost   func()
}

func newLossyPort(t *testing.T, port int) *lossyPort {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	p := &lossyPort{Listener: l}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go p.forward(c, port)
		}
	}()
	return p
}

// set returns a function that counts the faults that have not happened yet.
func (p *lossyPort) set(faults map[int]sendFault, lost func()) (left func() int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stored, p.faults, p.lost = 0, faults, lost
	return func() int {
		p.mu.Lock()
		defer p.mu.Unlock()
		return len(faults)
	}
}

// loses reports whether a send is lost, or with an answer whether that is.
func (p *lossyPort) loses(request, answer []byte) bool {
	var cmd remoting.Command
	if remoting.DecodeFrame(request[4:], &cmd, nil) != nil || cmd.GetString("a") != "raftmq-restore" ||
		answer != nil && (remoting.DecodeFrame(answer[4:], &cmd, nil) != nil || cmd.Code != remoting.ResponseSuccess) {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	before, fault := p.stored, loseSend
	if answer != nil {
		p.stored, fault = p.stored+1, loseAnswer
	}
	if p.faults[before] != fault {
		return false
	}
	delete(p.faults, before)
	p.lost()
	return true
}

// forward serves one connection of a tool that has one request in flight.
func (p *lossyPort) forward(tool net.Conn, port int) {
	defer tool.Close()
	node, err := net.Dial("tcp", loopback(port))
	if err != nil {
		return
	}
	defer node.Close()
	read := func(c net.Conn) []byte {
		frame := make([]byte, 4)
		if _, err := io.ReadFull(c, frame); err != nil {
			return nil
		}
		frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
		if _, err := io.ReadFull(c, frame[4:]); err != nil {
			return nil
		}
		return frame
	}
	for request := read(tool); request != nil && !p.loses(request, nil); request = read(tool) {
		_, _ = node.Write(request)
		answer := read(node)
		if answer == nil || p.loses(request, answer) {
			return
		}
		_, _ = tool.Write(answer)
	}
}

// Each message is copied once and in order, though sends and answers are lost, and the command is interrupted and
// stopped by a quota.
func TestRestoreContinues(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	lossy := newLossyPort(t, port)
	r := newRestoring(t, port, "--client-advertise", lossy.Addr().String(), "--max-message-size=64KiB")
	r.run("", "topic create t --queues 1")
	r.run(numbered(0, 600, 1000), "produce --topic t")
	// More timer messages than one answer lists, of which many are due together.
	timers := api.MaxTimers + 5
	r.run(numbered(0, timers, 0), "produce --topic t --at "+time.Now().Add(time.Hour).Format(time.RFC3339))
	r.backUp()
	r.restore("t", "--dry-run", "0 messages would be copied", fmt.Sprint("t has them: ", 600+timers))
	r.run("", "topic create copy --queues 1")

	// The command ends while a batch is stored whose answer it has not got.
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	lossy.set(map[int]sendFault{1: loseAnswer}, interrupt)
	_, _, err := clitest.RunContext(ctx, t, app.NewRoot(), "",
		r.args(r.restoreCommand("t", "--into copy --from 1d"))...)
	if err == nil || !strings.Contains(err.Error(), "interrupted") || !strings.Contains(err.Error(), "with --from 2") {
		t.Fatalf("the interrupted command says: %v", err)
	}

	r.run("", "quota set copy --max-stored 400KiB")
	r.refused("", r.restoreCommand("t", "--into copy"), "quota copy")
	r.run("", "quota set copy --max-stored 0 --max-send-rate 500KiB")
	// The first two are among the batches, which are halved for this node, and the others among the timer messages.
	left := lossy.set(map[int]sendFault{1: loseAnswer, 2: loseSend, 500: loseSend, timers: loseAnswer}, func() {})
	if r.restore("t", "--into copy"); left() > 0 {
		t.Errorf("%d faults have not happened", left())
	}
	r.expect("copy", numbers(0, 600))
	r.setClock(2 * time.Hour)
	eventually(t, func() string { return bodiesOf(t, r.conns, "copy") }, fmt.Sprint(" ", timers-1, "$"))
	r.expect("copy", numbers(0, 600)+" "+numbers(0, timers))
}

func TestRestoreThroughALeaderChange(t *testing.T) {
	t.Parallel()
	s, place := startSite(t), filepath.Join(t.TempDir(), "backup")
	all := shell{t, strings.TrimPrefix(s.nameServers(), "--name-servers=")}
	conns := client.NewCluster([]string{all.address})
	defer conns.Close()
	all.run("", "topic create t --queues 3 --timeout 2m")
	all.run(numbered(0, 6000, 1000), "produce --topic t --timeout 2m")
	want := bodiesOf(t, conns, "t")
	leader := s.healthy()
	all.run("", fmt.Sprintf("cluster backup %s --from n%d", place, leader+1))
	// The quota holds the answers to stored batches back, so that the kill most likely loses some.
	all.run("", "quota set copy --max-send-rate 3MiB --timeout 2m")
	before := s.await("the nodes' status", func([3]*api.NodeStatus) bool { return true })[leader].LogMax

	var ended atomic.Bool
	done := make(chan error, 1)
	go func() {
		_, _, err := runRaftmq(t, "", all.args("topic restore t "+place+" --into copy --timeout 2m")...)
		ended.Store(true)
		done <- err
	}()
	testkit.Eventually(t, "a part is copied", func() bool {
		status := nodeStatusOf(s.addr(leader))
		return ended.Load() || status != nil && status.LogMax > before+2<<20
	})
	s.kill(leader)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if got := bodiesOf(t, conns, "copy"); got != want {
		t.Errorf("the copy has %d messages, the topic %d; or their order differs", len(strings.Fields(got)),
			len(strings.Fields(want)))
	}
}

// A user needs pub and sub on the target, and nothing on the original.
func TestRestoreWithAccessControl(t *testing.T) {
	t.Parallel()
	n := startSecuredNode(t)
	n.newUser("team")
	n.admin("topic create t")
	mustRunRaftmq(t, "a\nb\n", n.args("security/tools", "produce --topic t")...)
	mustRunRaftmq(t, "c\n", n.args("security/tools", "produce --topic t --delay 1h")...)
	n.admin("cluster backup " + n.path("backup"))
	restore := "topic restore t " + n.path("backup") + " --into copy --timeout 2m"
	for _, step := range [][2]string{
		{"", "may not"}, {"acl set team --topic copy --allow pub,sub", "may not create"}, {"topic create copy", ""},
	} {
		if step[0] != "" {
			n.admin(step[0])
		}
		out, _, err := runRaftmq(t, "", n.args("team", restore)...)
		if step[1] == "" && (err != nil || !strings.Contains(out, "3 messages copied")) ||
			step[1] != "" && (err == nil || !strings.Contains(err.Error(), step[1])) {
			t.Errorf("after %q: %s%v", step[0], out, err)
		}
	}
	if out := n.as("team", restore); !strings.Contains(out, "copy has them: 3") {
		t.Errorf("the second run says %s", out)
	}
}
