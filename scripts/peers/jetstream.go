package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const natsPort = 19860

// jetStream is how often a server syncs its files; "always" is after each write.
type jetStream string

// run sends to a stream with three replicas.
func (j jetStream) run(ctx context.Context, dir string, l load) (r result, err error) {
	stop, err := startNATS(dir, string(j))
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	var urls []string
	for i := range 3 {
		urls = append(urls, fmt.Sprintf("nats://127.0.0.1:%d", natsPort+i))
	}
	servers := strings.Join(urls, ",")
	if err := createStream(ctx, servers); err != nil {
		return r, err
	}
	var senders sync.WaitGroup
	var sent atomic.Int64
	errs := make([]error, l.connections)
	begin := time.Now()
	for i := range l.connections {
		senders.Go(func() { errs[i] = send(ctx, servers, l, begin.Add(l.duration), &sent) })
	}
	senders.Wait()
	return result{rate: float64(sent.Load()) / time.Since(begin).Seconds()}, errors.Join(errs...)
}

// startNATS runs three servers until stop is called.
func startNATS(dir, syncInterval string) (stop func() error, err error) {
	path, err := exec.Command("go", "tool", "-n", "nats-server").Output() // built once, then cached
	if err != nil {
		return nil, fmt.Errorf("build nats-server: %w", err)
	}
	server := strings.TrimSpace(string(path))
	var running []*exec.Cmd
	stop = func() error {
		var errs []error
		for _, cmd := range running {
			errs = append(errs, cmd.Process.Signal(syscall.SIGTERM))
		}
		for _, cmd := range running {
			_ = cmd.Wait() // the signal is its exit status
		}
		return errors.Join(errs...)
	}
	for i := range 3 {
		config := filepath.Join(dir, fmt.Sprintf("n%d.conf", i))
		text := fmt.Sprintf(`server_name: n%d
listen: "127.0.0.1:%d"
cluster {
  name: bench, listen: "127.0.0.1:%d"
  routes: ["nats://127.0.0.1:%d", "nats://127.0.0.1:%d", "nats://127.0.0.1:%d"]
}
jetstream { store_dir: %q, sync_interval: %s, max_file_store: 20GB }
`, i, natsPort+i, natsPort+10+i, natsPort+10, natsPort+11, natsPort+12, filepath.Join(dir, fmt.Sprint(i)), syncInterval)
		if err := os.WriteFile(config, []byte(text), 0o644); err != nil {
			return nil, errors.Join(err, stop())
		}
		cmd := exec.Command(server, "-c", config, "-l", config+".log")
		if err := cmd.Start(); err != nil {
			return nil, errors.Join(err, stop())
		}
		running = append(running, cmd)
	}
	return stop, nil
}

// createStream waits until the servers have elected a leader and made the stream.
func createStream(ctx context.Context, servers string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		err := func() error {
			nc, err := nats.Connect(servers)
			if err != nil {
				return err
			}
			defer nc.Close()
			js, err := jetstream.New(nc)
			if err != nil {
				return err
			}
			try, cancel := context.WithTimeout(ctx, 3*time.Second) // there may be no leader that answers
			defer cancel()
			_, err = js.CreateStream(try, jetstream.StreamConfig{
				Name:     "bench",
				Subjects: []string{"bench"},
				Storage:  jetstream.FileStorage,
				Replicas: 3,
			})
			return err
		}()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("create a stream: %w", err)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// send keeps l.inFlight messages without an answer until end, and waits for the last answers.
func send(ctx context.Context, servers string, l load, end time.Time, sent *atomic.Int64) error {
	nc, err := nats.Connect(servers)
	if err != nil {
		return err
	}
	defer nc.Close()
	failed := make(chan error, 1)
	js, err := jetstream.New(nc, jetstream.WithPublishAsyncMaxPending(l.inFlight),
		jetstream.WithPublishAsyncErrHandler(func(_ jetstream.JetStream, _ *nats.Msg, err error) {
			select {
			case failed <- err:
			default:
			}
		}))
	if err != nil {
		return err
	}
	body, count := make([]byte, l.size), int64(0)
	_, _ = rand.Read(body)
	for ; time.Now().Before(end) && ctx.Err() == nil; count++ {
		if _, err := js.PublishAsync("bench", body, jetstream.WithStallWait(time.Minute)); err != nil {
			return fmt.Errorf("publish: %w", err)
		}
	}
	select {
	case <-js.PublishAsyncComplete():
	case <-time.After(time.Minute):
		return errors.New("no answer to all messages within a minute")
	}
	select {
	case err := <-failed:
		return fmt.Errorf("publish: %w", err)
	default:
	}
	sent.Add(count)
	return ctx.Err()
}
