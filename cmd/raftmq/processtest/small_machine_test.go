package processtest

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/cmd/raftmq/setting"
	"raftmq/scripts/testkit"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

// TestSmallVolume: a node refuses to form a cluster with segments that do not fit, and with the size that it names it
// takes twice its volume without being down once.
func TestSmallVolume(t *testing.T) {
	t.Parallel()
	volume := t.TempDir()
	testkit.SmallDisk(t, volume, 160)
	port := freePorts(t, 3)
	args := serverArgs(filepath.Join(volume, "mq", "data"), port, "--bootstrap-expect=1",
		"--clean-resource-interval=100ms")
	s := startServer(t, args...)
	status, log := s.exit(), s.stderr.String()
	advice := regexp.MustCompile(`volume of 160 MiB.*--mapped-file-size-commit-log (\w+)`).FindStringSubmatch(log)
	if status != 1 || advice == nil {
		t.Fatalf("exit status %d:\n%s", status, log)
	}
	s = startServer(t, append(args, "--mapped-file-size-commit-log", advice[1])...)
	s.ready(port)
	c, err := client.Dial(t.Context(), loopback(port))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	send := sendOf(make([]byte, 2*setting.MiB))
	for i := range 160 {
		testkit.Eventually(t, fmt.Sprint("send ", i, " is accepted"), func() bool {
			resp, err := c.Invoke(t.Context(), send)
			if err != nil {
				t.Fatalf("send %d: %v\n%s", i, err, tail(s.stderr.String()))
			}
			if resp.Code != remoting.ResponseSuccess {
				time.Sleep(50 * time.Millisecond)
			}
			return resp.Code == remoting.ResponseSuccess
		})
	}
}

func sendOf(body []byte) *remoting.Command {
	cmd := &remoting.Command{Code: remoting.RequestSendMessageV2, Body: body}
	for _, field := range strings.Fields("a=pg b=large c=TBW102 d=4 e=0 f=0 g=1 h=0") {
		key, value, _ := strings.Cut(field, "=")
		cmd.Set(key, value)
	}
	return cmd
}

const memoryCap = 256 * setting.MiB

// cappedServer starts a node that finds memoryCap as its container's limit. The cgroup's files are imitated in a mount
// namespace, so the kernel does not enforce the limit: the test measures. Without root it passes the setting.
func cappedServer(t *testing.T, args ...string) *server {
	const script = `mount -t tmpfs none /sys/fs/cgroup && mkdir /sys/fs/cgroup/memory &&
		echo $0 | tee /sys/fs/cgroup/memory.max >/sys/fs/cgroup/memory/memory.limit_in_bytes && exec "$@"`
	container := []string{"--mount", "sh", "-c", script, strconv.Itoa(memoryCap)}
	if exec.Command("unshare", append(container, "true")...).Run() != nil {
		return startServer(t, append(args, "--memory-limit", strconv.Itoa(memoryCap))...)
	}
	return startProcess(t, exec.Command("unshare", slices.Concat(container, os.Args[:1], args)...))
}

// watchMemory follows the memory of a process that the kernel cannot reclaim. peak returns its highest value.
func watchMemory(t *testing.T, s *server) (peak func() int64) {
	var most atomic.Int64
	anonymous := regexp.MustCompile(`RssAnon:\s+(\d+) kB`)
	go func() {
		for ; t.Context().Err() == nil; time.Sleep(2 * time.Millisecond) {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.cmd.Process.Pid))
			if found := anonymous.FindSubmatch(status); found != nil {
				kB, _ := strconv.ParseInt(string(found[1]), 10, 64)
				most.Store(max(most.Load(), kB<<10))
			}
		}
	}()
	return most.Load
}

// largeSender returns a function that sends a body once, and reports whether it was stored or must be sent again.
type largeSender func(ctx context.Context, t *testing.T, addr string, body []byte) func() (stored bool, err error)

func remotingSender(ctx context.Context, t *testing.T, addr string, body []byte) func() (bool, error) {
	c, err := client.Dial(ctx, addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return func() (bool, error) {
		resp, err := c.Invoke(ctx, sendOf(body))
		if err == nil && !slices.Contains([]int32{remoting.ResponseSuccess, remoting.ResponseSystemBusy,
			remoting.ResponseServiceNotAvailable}, resp.Code) {
			err = fmt.Errorf("code %d: %s", resp.Code, resp.Remark)
		}
		return err == nil && resp.Code == remoting.ResponseSuccess, err
	}
}

func grpcSender(ctx context.Context, t *testing.T, addr string, body []byte) func() (bool, error) {
	conn, err := grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithNoProxy())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	ctx = metadata.AppendToOutgoingContext(ctx, "x-mq-client-id", rand.Text(), "x-mq-language", "GO")
	request := &pb.SendMessageRequest{Messages: []*pb.Message{{
		Topic:            &pb.Resource{Name: "large"},
		Body:             body,
		SystemProperties: &pb.SystemProperties{MessageId: rand.Text()},
	}}}
	return func() (bool, error) {
		resp, err := pb.NewMessagingServiceClient(conn).SendMessage(ctx, request)
		code := resp.GetStatus().GetCode()
		if err == nil && code != pb.Code_OK && code != pb.Code_TOO_MANY_REQUESTS && code < pb.Code_INTERNAL_ERROR {
			err = fmt.Errorf("%v", resp.GetStatus())
		}
		return code == pb.Code_OK, err
	}
}

var everyRound = flag.Bool("every-round", false,
	"TestLargeSendsUnderMemoryCap also sends to the leader itself, by each protocol")

// TestLargeSendsUnderMemoryCap: 64 senders of 4 MB are slowed down or told to try again, at the leader and at a
// follower that forwards, and every node stays within its container's 256 MiB.
func TestLargeSendsUnderMemoryCap(t *testing.T) {
	if testkit.Race() {
		t.Skip("scripts/test runs it without the race detector, which takes several times the node's memory")
	}
	c := newRoutedCluster(t)
	var peaks []func() int64
	for i, port := range c.ports {
		c.servers[i] = cappedServer(t, serverArgs(t.TempDir(), port, "--node-id", fmt.Sprint("n", i+1),
			"--bootstrap-expect=3", "--join", loopback(c.ports[(i+1)%3]+2), "--forward-writes",
			"--mapped-file-size-commit-log=64MiB", "--raft-heartbeat-timeout=3s", "--raft-election-timeout=3s")...)
		peaks = append(peaks, watchMemory(t, c.servers[i]))
	}
	c.run("cluster", "wait", "--timeout", "120s")
	c.run("topic", "create", "large")
	body := make([]byte, 4_000_000)
	_, _ = rand.Read(body)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	for _, round := range []struct {
		name    string
		node    int
		senders [2]largeSender
	}{
		{"remoting at the leader", c.leader(), [2]largeSender{remotingSender, remotingSender}},
		{"gRPC at the leader", c.leader(), [2]largeSender{grpcSender, grpcSender}},
		{"both at a follower", (c.leader() + 1) % 3, [2]largeSender{remotingSender, grpcSender}},
	} {
		if round.name != "both at a follower" && !*everyRound {
			continue
		}
		var senders sync.WaitGroup
		var refused atomic.Int64
		for i := range 64 {
			send := round.senders[i%2](ctx, t, loopback(c.ports[round.node]), body)
			senders.Go(func() {
				stored, err := send()
				for ; !stored && err == nil; stored, err = send() {
					refused.Add(1)
					time.Sleep(200 * time.Millisecond)
				}
				if err != nil {
					t.Errorf("%s: %v", round.name, err)
				}
			})
		}
		senders.Wait()
		t.Logf("%s (n%d): %d refusals; peaks so far %d, %d and %d MiB", round.name, round.node+1, refused.Load(),
			peaks[0]()>>20, peaks[1]()>>20, peaks[2]()>>20)
	}
	for i, peak := range peaks {
		if !c.servers[i].runs() || peak() == 0 || peak() > memoryCap {
			t.Errorf("n%d has used %d MiB:\n%s", i+1, peak()>>20, c.servers[i].stderr.String())
		}
	}
}
