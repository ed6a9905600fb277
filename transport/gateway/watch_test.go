package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"
)

// withWatch runs a test with one watch. The test writes the node's frames to conn.
func withWatch(t *testing.T, test func(t *testing.T, w *watch, conn net.Conn, findings <-chan finding)) {
	testkit.Bubble(t, func(t *testing.T) {
		near, far := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		g := &Gateway{cfg: Config{Dial: func(context.Context, string, string) (net.Conn, error) { return near, nil }}}
		findings := make(chan finding, 10)
		w := startWatch(&node{g: g, address: homeNode, ctx: t.Context()}, findings)
		t.Cleanup(g.wg.Wait)
		synctest.Wait()
		test(t, w, far, findings)
	})
}

func TestAWatchTellsAViewAgainOnlyAfterASilence(t *testing.T) {
	withWatch(t, func(t *testing.T, _ *watch, conn net.Conn, findings <-chan finding) {
		body, err := json.Marshal(viewOf(testHome, homeNode, true))
		must(err)
		send := func(flag int32, body []byte) {
			_, err := conn.Write(remoting.AppendFrame(nil, &remoting.Command{Flag: flag, Body: body}))
			must(err)
			synctest.Wait()
		}
		wantFinding := func(err error) {
			t.Helper()
			if len(findings) != 1 {
				t.Fatalf("%d findings, want one with the error %v", len(findings), err)
			}
			f := <-findings
			expect(t, "the error", f.err, err)
			expect(t, "it has a view", f.view != nil, err == nil)
		}
		send(remoting.FlagOneWay, body)
		wantFinding(nil)
		time.Sleep(silence + moment)
		wantFinding(errSilent)
		send(remoting.FlagResponse, nil)
		wantFinding(nil)
		send(remoting.FlagResponse, nil)
		time.Sleep(openTimeout)
		expect(t, "further findings", len(findings), 0)
	})
}

func TestAWatchWithoutAResponseEnds(t *testing.T) {
	withWatch(t, func(t *testing.T, w *watch, _ net.Conn, _ <-chan finding) {
		time.Sleep(openTimeout + moment)
		expect(t, "the cause", context.Cause(w.ctx), errSilent)
	})
}

func TestAWatchThatEndsAtOnceSuggestsTLS(t *testing.T) {
	withWatch(t, func(t *testing.T, _ *watch, conn net.Conn, findings <-chan finding) {
		must(conn.Close())
		if f := <-findings; !f.ended || !strings.Contains(f.err.Error(), "--tls-ca") {
			t.Errorf("%+v", f)
		}
	})
}

// dialLog connects to the nodes of a test, and notes when it does that.
type dialLog struct {
	mu    sync.Mutex
	times []time.Time
}

func (d *dialLog) dial(ctx context.Context, network, address string) (net.Conn, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.times = append(d.times, time.Now())
	return testkit.DialContext(ctx, network, address)
}

// during returns the times of the dials since its last call, after it has waited.
func (d *dialLog) during(wait time.Duration) (times []time.Time) {
	time.Sleep(wait)
	synctest.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	times, d.times = d.times, nil
	return times
}

func TestThePauseBetweenDialsDoublesUntilAWatchHasLasted(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		down, dials := testkit.Listen(t), &dialLog{}
		address := down.Addr().String()
		must(down.Close())
		g := startGateway(t, Config{NameServers: []string{address}, Dial: dials.dial})
		times, longest := dials.during(5*time.Second), minRedial
		for i := 1; i < len(times); i++ {
			if pause := times[i].Sub(times[i-1]); pause > longest || pause < longest*3/4 {
				t.Fatalf("pause %d is %s, want up to a quarter less than %s", i, pause, longest)
			}
			longest = min(2*longest, maxRedial)
		}

		n := newServer(t)
		n.address = address
		n.tell(leading(n, "c", testHome))
		n.server.Serve(testkit.Relisten(t, address))
		g.cluster.nodeAt(address).probe()
		expect(t, "dials right after a probe", len(dials.during(0)), 1)
		time.Sleep(2 * maxRedial)
		dials.during(0)
		n.server.CloseConns()
		expect(t, "dials soon after the end of the watch", len(dials.during(minRedial)), 1)
	})
}

func TestAWatchIsRenewedEveryMinute(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, dials := newServer(t), &dialLog{}
		n.tell(leading(n, "c", testHome))
		startGateway(t, Config{NameServers: []string{n.address}, Dial: dials.dial})
		expect(t, "dials", len(dials.during(3*renewAfter)), 4)
	})
}

func TestANameServerOfAnotherClusterIsAskedAgain(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		former, next := newServer(t), newServer(t)
		former.tell(leading(former, "former", testHome))
		g := startGateway(t, Config{NameServers: []string{former.address, next.address}})
		next.tell(leading(next, "next", testHome))
		time.Sleep(moment)
		expect(t, "the cluster at first", g.Status().ClusterID, "former")
		must(former.server.Shutdown(t.Context()))
		time.Sleep(2 * maxRedial)
		expect(t, "the cluster at last", g.Status().ClusterID, "next")
	})
}

func TestADialThatTimesOutIsNoRefusal(t *testing.T) {
	for cause, refused := range map[error]bool{os.ErrDeadlineExceeded: false, errors.New("refused"): true} {
		g := &Gateway{cfg: Config{Dial: func(context.Context, string, string) (net.Conn, error) { return nil, cause }}}
		_, err := g.dialSocket(t.Context(), homeNode, "")
		_, isRefusal := errors.AsType[refusedError](err)
		expect(t, cause.Error(), isRefusal, refused)
	}
}

func TestAConnectionToANodeIsResetWhenItIsClosed(t *testing.T) {
	socket := &tape{}
	g := &Gateway{cfg: Config{Dial: func(context.Context, string, string) (net.Conn, error) { return socket, nil }}}
	if _, err := g.dialSocket(t.Context(), homeNode, ""); err != nil || !slices.Equal(socket.lingers, []int{0}) {
		t.Errorf("the linger times are %v: %v", socket.lingers, err)
	}
}

func TestAGatewayUsesTheSocketsOfTheSystemByDefault(t *testing.T) {
	node, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	defer node.Close()
	g, err := Start(Config{NameServers: []string{node.Addr().String()}, Address: "127.0.0.1:0"})
	must(err)
	defer g.Close()
	conn, err := node.Accept()
	must(err)
	defer conn.Close()
	var cmd remoting.Command
	must(remoting.NewFrameReader(maxViewBytes).Read(conn, &cmd))
	expect(t, "the first request", cmd.Code, remoting.RequestGatewayWatch)
}
