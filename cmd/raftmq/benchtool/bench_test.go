package benchtool

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/commitlog/record"
	"raftmq/scripts/testkit/fakecluster"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

func toolRoot() *cobra.Command { return cli.AsRoot(&cobra.Command{Use: "raftmq"}, NewCommand()) }

// benchJSON runs bench and returns its result.
func benchJSON(t *testing.T, args ...string) (*benchResult, error) {
	t.Helper()
	return benchContext(t.Context(), t, args...)
}

// benchWhile runs bench during script, and returns its result.
func benchWhile(t *testing.T, script func(), args ...string) (*benchResult, error) {
	t.Helper()
	ctx, interrupt := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		defer interrupt()
		script()
	})
	return benchContext(ctx, t, append(args, "--duration=1m")...)
}

func benchContext(ctx context.Context, t *testing.T, args ...string) (*benchResult, error) {
	t.Helper()
	all := append([]string{"bench", "--json"}, args...)
	if !slices.Contains(args, "--mode=consume") {
		all = append(all, "--warmup=0s")
	}
	out, _, err := clitest.RunContext(ctx, t, toolRoot(), "", all...)
	r := new(benchResult)
	if jsonErr := json.Unmarshal([]byte(out), r); jsonErr != nil {
		t.Fatalf("%v (%v): %q", jsonErr, err, out)
	}
	return r, err
}

func TestBenchClosedLoop(t *testing.T) {
	for _, args := range []string{"", "--serialize=rocketmq", "--batch=16", "--batch=4 --unique-keys",
		"--unique-keys"} {
		t.Run(args, func(t *testing.T) {
			c := fakecluster.Start(t, 1)
			r, err := benchWhile(t, func() { fakecluster.Reaches(t, &c.Nodes[0].Asked, 1000) },
				append(strings.Fields(args), "--create", "--topic=speed", "--queues=3", "--size=100", "--connections=2",
					"--in-flight=8", "--name-servers="+c.Addrs())...)
			if err != nil {
				t.Fatal(err)
			}
			p, stored := r.Produce, int64(c.Messages("speed"))
			// What is acknowledged before and after the measured time is stored too, but not counted.
			if most := p.Acknowledged + p.Acknowledged/4 + int64(20*8*p.Batch); p.Acknowledged == 0 ||
				stored < p.Acknowledged || stored > most {
				t.Errorf("%d acknowledged, %d stored", p.Acknowledged, stored)
			}
			if len(p.Errors) > 0 || p.Reconnects > 0 {
				t.Errorf("errors %v, %d reconnects", p.Errors, p.Reconnects)
			}
			if l := p.Latency; l.P50 <= 0 || l.P50 > l.P99 || l.P99 > l.Max || l.Max > 10_000 {
				t.Errorf("latency %+v", l)
			}
			if p.LongestGap <= 0 || p.LongestGap > r.Seconds {
				t.Errorf("longest gap %v", p.LongestGap)
			}
			c.Mu.Lock()
			defer c.Mu.Unlock()
			for _, q := range []string{"speed/0", "speed/1", "speed/2"} {
				if len(c.Queues[q]) == 0 {
					t.Errorf("nothing in %s", q)
				}
			}
			body := record.View(c.Queues["speed/0"][0]).Body()
			if len(body) != 100 {
				t.Errorf("body of %d bytes", len(body))
			}
			if strings.Contains(args, "unique-keys") && int64(len(c.Keys)) != stored {
				t.Errorf("%d different keys of %d messages", len(c.Keys), stored)
			}
		})
	}
}

func TestBenchSendsBodiesThatAllDiffer(t *testing.T) {
	for _, args := range []string{"", "--body=json", "--body=json --batch=4 --unique-keys"} {
		c := fakecluster.Start(t, 1)
		c.AddTopic("t", 1)
		_, err := benchWhile(t, func() { fakecluster.Reaches(t, &c.Nodes[0].Stored, 100) },
			append(strings.Fields(args), "--topic=t", "--in-flight=2", "--name-servers="+c.Addrs())...)
		if err != nil {
			t.Fatal(err)
		}
		c.Mu.Lock()
		stored := slices.Clone(c.Queues["t/0"])
		c.Mu.Unlock()
		seen := map[string]bool{}
		for _, r := range stored {
			body := record.View(r).Body()
			if len(body) != 1024 || json.Valid(body) != (args != "") || seen[string(body)] {
				t.Fatalf("%q: not 1 KiB of its kind, or sent twice: %q", args, body)
			}
			seen[string(body)] = true
		}
		if len(seen) < 100 {
			t.Errorf("%q: %d messages", args, len(seen))
		}
	}
}

// It has one connection. A second connection could begin at a later leader, and would then not see the change.
func TestBenchFollowsTheLeader(t *testing.T) {
	c := fakecluster.Start(t, 3)
	c.AddTopic("t", 2)
	r, err := benchWhile(t, func() {
		fakecluster.Reaches(t, &c.Nodes[0].Stored, 10)
		// Node 0 refuses while the routes still name it. Otherwise a bench that is paused could leave the node as
		// silent, and never read a refusal. Four sends are in flight, so the fifth send follows a refusal.
		c.Nodes[0].Failing.Store(&cli.AnswerError{
			Code: remoting.ResponseServiceNotAvailable, Remark: "not the leader"})
		fakecluster.Reaches(t, &c.Nodes[0].Asked, c.Nodes[0].Asked.Load()+5)
		c.SetLeader(1)
		fakecluster.Reaches(t, &c.Nodes[1].Stored, 10)
		c.SetLeader(2)
		c.Nodes[1].Server.CloseConns()
		fakecluster.Reaches(t, &c.Nodes[2].Stored, 10)
	}, "--topic=t", "--connections=1", "--in-flight=4", "--name-servers="+c.Addrs())
	if err != nil {
		t.Fatal(err)
	}
	for i, n := range c.Nodes {
		if n.Stored.Load() == 0 {
			t.Errorf("node %d got nothing", i)
		}
	}
	if r.Produce.Reconnects < 3 { // one after the refusal, and one for each change of leader
		t.Errorf("%d reconnects", r.Produce.Reconnects)
	}
	if e := r.Produce.Errors; len(e) == 0 || e[len(e)-1].Code != remoting.ResponseServiceNotAvailable ||
		e[len(e)-1].Remark != "not the leader" {
		t.Errorf("errors %+v", e)
	}
}

// A leader that hangs keeps its connections open: bench leaves it when routes show another.
func TestBenchLeavesASilentLeader(t *testing.T) {
	c := fakecluster.Start(t, 2)
	c.AddTopic("t", 1)
	c.Nodes[0].Silent.Store(true)
	r, err := benchWhile(t, func() {
		fakecluster.Reaches(t, &c.Nodes[0].Asked, 4)
		c.SetLeader(1)
		fakecluster.Reaches(t, &c.Nodes[1].Stored, 10)
	}, "--topic=t", "--connections=1", "--in-flight=4", "--name-servers="+c.Addrs())
	if err != nil {
		t.Fatal(err)
	}
	if r.Produce.Acknowledged == 0 || r.Produce.LongestGap < 0.2 || r.Produce.LongestGap > r.Seconds {
		t.Errorf("%d acknowledged, longest gap %v", r.Produce.Acknowledged, r.Produce.LongestGap)
	}
	if e := r.Produce.Errors; len(e) != 1 || e[0].Code != codeLost || e[0].Count != 4 {
		t.Errorf("errors %+v", e)
	}
}

func TestBenchWithoutAnswers(t *testing.T) { clitest.Bubble(t, testBenchWithoutAnswers) }

func testBenchWithoutAnswers(t *testing.T) {
	c := fakecluster.Start(t, 1)
	c.AddTopic("t", 1)
	c.Nodes[0].Silent.Store(true)
	r, err := benchWhile(t, func() { fakecluster.Reaches(t, &c.Nodes[0].Asked, 8) }, // The first four have timed out.
		"--topic=t", "--connections=1", "--in-flight=4", "--timeout=2s", "--name-servers="+c.Addrs())
	if !errors.Is(err, cli.ErrReported) {
		t.Errorf("status %v", err)
	}
	if e := r.Produce.Errors; len(e) != 1 || e[0].Code != codeTimeout || e[0].Count < 4 {
		t.Errorf("errors %+v", e)
	}
	if r.Produce.LongestGap < r.Seconds-0.01 {
		t.Errorf("longest gap %v of a run without an acknowledged send", r.Produce.LongestGap)
	}
}

func TestBenchBacksOff(t *testing.T) {
	c := fakecluster.Start(t, 1)
	c.AddTopic("t", 1)
	c.Nodes[0].Failing.Store(&cli.AnswerError{Code: remoting.ResponseSystemBusy, Remark: "[OVERLOAD]"})
	var refused time.Duration
	begin := time.Now() // before the first refusal, however late the script runs
	r, err := benchWhile(t, func() {
		fakecluster.Reaches(t, &c.Nodes[0].Asked, 40)
		c.Nodes[0].Failing.Store(nil)
		refused = time.Since(begin)
		// The measurement ends with the interrupt. A third message shows that the bench has read an acknowledgement.
		fakecluster.Reaches(t, &c.Nodes[0].Stored, 3)
	}, "--topic=t", "--connections=1", "--in-flight=2", "--name-servers="+c.Addrs())
	if err != nil || r.Produce.Acknowledged == 0 {
		t.Fatalf("%d acknowledged, %v", r.Produce.Acknowledged, err)
	}
	most := int64(2*(refused/backOff+1) + 4) // two requests in each pause, and some at the begin and end
	if e := r.Produce.Errors; len(e) != 1 || e[0].Code != remoting.ResponseSystemBusy || int64(e[0].Count) > most ||
		r.Produce.Reconnects != 0 {
		t.Errorf("errors %+v in %v, want at most %d; %d reconnects", e, refused, most, r.Produce.Reconnects)
	}
}

// In an open loop requests leave on schedule, and a stall counts for all that it delayed.
func TestBenchOpenLoop(t *testing.T) { clitest.Bubble(t, testBenchOpenLoop) }

func testBenchOpenLoop(t *testing.T) {
	c := fakecluster.Start(t, 1)
	c.AddTopic("t", 2)
	const stall = 300 * time.Millisecond
	r, err := benchWhile(t, func() {
		fakecluster.Reaches(t, &c.Nodes[0].Stored, 200)
		gate := make(chan struct{})
		c.Nodes[0].Stall.Store(&gate)
		time.Sleep(stall)
		c.Nodes[0].Stall.Store(nil)
		close(gate)
		fakecluster.Reaches(t, &c.Nodes[0].Stored, 1200)
	}, "--topic=t", "--connections=2", "--in-flight=16", "--rate=1000", "--name-servers="+c.Addrs())
	if err != nil {
		t.Fatal(err)
	}
	p := r.Produce
	if most := 1000*r.Seconds + 50; float64(p.Acknowledged) > most {
		t.Errorf("%d acknowledged in %v s", p.Acknowledged, r.Seconds)
	}
	// 300 of some 1200 were delayed, by 150 ms on average; a closed loop would have seen 32.
	if p.Latency.P90 < 50 || p.Latency.Max < 250 {
		t.Errorf("latency %+v", p.Latency)
	}
}

func TestBenchConsume(t *testing.T) {
	c := fakecluster.Start(t, 1)
	c.AddTopic("t", 4)
	at := "--name-servers=" + c.Addrs()
	if _, err := benchWhile(t, func() { fakecluster.Reaches(t, &c.Nodes[0].Stored, 5000) },
		"--topic=t", "--size=100", "--batch=32", "--connections=1", "--in-flight=4", at); err != nil {
		t.Fatal(err)
	}
	stored := int64(c.Messages("t"))
	r, err := benchJSON(t, "--topic=t", "--mode=consume", "--duration=1m", at)
	if err != nil {
		t.Fatal(err)
	}
	if r.Consume.Messages != stored || stored == 0 || r.Consume.Queues != 4 || len(r.Consume.Errors) > 0 ||
		r.Produce != nil || r.Seconds > 50 {
		t.Errorf("read %+v of %d, in %v s", r.Consume, stored, r.Seconds)
	}
	if r, err = benchJSON(t, "--topic=t", "--mode=consume", "--queues=1", at); err != nil || r.Consume.Queues != 1 ||
		r.Consume.Messages >= stored {
		t.Errorf("one queue: %+v, %v", r.Consume, err)
	}
	if r, err = benchJSON(t, "--topic=t", "--mode=consume", "--from=last", at); err != nil || r.Consume.Messages != 0 {
		t.Errorf("from the last: %+v, %v", r.Consume, err)
	}
}

func TestBenchBoth(t *testing.T) {
	c := fakecluster.Start(t, 1)
	c.AddTopic("t", 2)
	r, err := benchWhile(t, func() {
		for range 4 { // in steps, because a pause of the machine is followed by a burst
			fakecluster.Reaches(t, &c.Nodes[0].Stored, c.Nodes[0].Stored.Load()+125)
		}
	}, "--topic=t", "--mode=both", "--rate=500", "--connections=1", "--name-servers="+c.Addrs())
	if err != nil {
		t.Fatal(err)
	}
	if r.Produce.Acknowledged < 100 || r.Consume.Messages < 250 || r.Consume.EndToEnd.P50 > 1000*r.Seconds {
		t.Errorf("%+v, %+v", r.Produce, r.Consume)
	}
}

func TestBenchRefusals(t *testing.T) {
	c := fakecluster.Start(t, 1)
	at := "--name-servers=" + c.Addrs()
	for args, want := range map[string]string{
		"--mode=x":                 `--mode "x": allowed: produce, consume and both`,
		"--serialize=xml":          `--serialize "xml"`,
		"--body=xml":               `--body "xml": allowed: random and json`,
		"--body=json --size=63":    `--body "json" contradicts --size 63`,
		"--from=middle":            `--from "middle"`,
		"--connections=0":          `--connections "0": allowed: 1 to 4096`,
		"--in-flight=65536":        `--in-flight "65536": allowed: 1 to 65535`,
		"--size=16MiB":             `--size "16MiB": allowed: 1 to 15MiB`,
		"--size=1MiB --batch=16":   `--batch "16" contradicts --size 1MiB`,
		"--rate=-1":                `--rate "-1"`,
		"--duration=1ms":           `--duration "1ms"`,
		"--create --queues=0":      `--queues "0": allowed: 1 to 1024`,
		"--mode=consume --batch=4": "--batch contradicts --mode consume",
		"--topic=none":             "topic none does not exist; --create creates it",
		// refused, or the time was up in the middle of the last try
		"--name-servers=127.0.0.1:1":       "127.0.0.1:1: no answer (connection refused)",
		"--timeout=-1s":                    `--timeout "-1s"`,
		"--topic=none --mode=consume":      "topic none does not exist",
		"--queues=2000":                    `--queues "2000": allowed: 0 to 1024`,
		"--warmup=-1s --mode=both":         `--warmup "-1s"`,
		"--duration=1s --pull-batch=10000": `--pull-batch "10000"`,
	} {
		all := append([]string{"bench"}, strings.Fields(args)...)
		if !strings.Contains(args, "name-servers") {
			all = append(all, at)
		} else {
			all = append(all, "--timeout=2s") // it tries for so long
		}
		if _, _, err := clitest.Run(t, toolRoot(), "", all...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}

func TestBenchReport(t *testing.T) {
	r := &benchResult{
		Topic:   "t",
		Seconds: 10,
		Mode:    benchBoth,
		Produce: &produceResult{
			Size:         1024,
			Connections:  4,
			InFlight:     256,
			Batch:        16,
			Rate:         5000,
			Acknowledged: 1234567,
			PerSecond:    123456.7,
			MBPerSecond:  126.4,
			Latency:      latencyMillis{0.5, 9.99, 10.04, 99.96, 1234},
			LongestGap:   1.5,
			Reconnects:   3,
			Errors: []errorCount{{codeLost, codeText(codeLost), 5, ""},
				{14, codeText(14), 12, "not the leader\nFAQ"}},
		},
		Consume: &consumeResult{
			Queues:      8,
			PullBatch:   32,
			Messages:    999,
			PerSecond:   99.9,
			MBPerSecond: 0.1,
			PerPull:     31.5,
			EndToEnd:    &latencyMillis{1, 2, 3, 4, 5},
		},
	}
	var b strings.Builder
	if err := r.write(&b, false); err != nil {
		t.Fatal(err)
	}
	want := `produce  1KiB to t, 5,000 msg/s on schedule over 4 connections × 256 in flight, batches of 16, 10.0 s
  acknowledged  1,234,567 messages  123,456 msg/s  126.4 MB/s
  latency       p50 0.50 ms  p90 9.99 ms  p99 10.0 ms  p99.9 100.0 ms  max 1234 ms
  longest gap   1.500 s without an acknowledged send
  errors        5 × connection lost
                12 × code 14 SERVICE_NOT_AVAILABLE, first: not the leader
  reconnects    3
consume  t, 8 queues, pulls of up to 32, 10.0 s
  read          999 messages  99 msg/s  0.1 MB/s  31.5 messages per pull
  end to end    p50 1.00 ms  p90 2.00 ms  p99 3.00 ms  p99.9 4.00 ms  max 5.00 ms
  errors        none
`
	if b.String() != want {
		t.Errorf("got\n%s\nwant\n%s", b.String(), want)
	}
}

// discardConn takes requests and gives the answers that a test put there.
type discardConn struct{ net.Conn }

func (discardConn) Write(b []byte) (int, error)     { return len(b), nil }
func (discardConn) SetReadDeadline(time.Time) error { return nil }
func (discardConn) Close() error                    { return nil }

// BenchmarkProducer is what the load itself costs: a burst of answers handled, as many requests encoded.
func BenchmarkProducer(b *testing.B) {
	const inFlight = 256
	bn := &bench{
		o:        &benchOptions{size: 1024, batch: 1, connections: 1, inFlight: inFlight, topic: "t"},
		epoch:    time.Now(),
		stopping: make(chan struct{}),
	}
	p := newProducer(bn, 0, groupQueues{"broker-a", 8})
	p.sock = discardConn{}
	p.send()
	frames := remoting.NewFrameReader(remoting.MaxFrameSize)
	var answers []byte
	b.ReportAllocs()
	b.SetBytes(1024)
	for i := 0; b.Loop(); i++ {
		if i%inFlight != 0 {
			continue // a burst is handled at once
		}
		answers = answers[:0]
		for s := range p.slots {
			answers = remoting.AppendSendResponse(answers, remoting.SendResponse{
				Opaque:  p.slots[s].generation<<slotBits | int32(s),
				Version: 401,
				MsgID:   []byte("7F00000100002A9F0000000000000000"),
				Region:  []byte("DefaultRegion"),
				TraceOn: true,
			})
		}
		for in := bytes.NewReader(answers); in.Len() > 0; {
			if _, err := frames.Fill(in); err != nil {
				b.Fatal(err)
			}
			if err := p.answers(frames); err != nil {
				b.Fatal(err)
			}
		}
		if !p.send() {
			b.Fatal("not sent")
		}
	}
}
