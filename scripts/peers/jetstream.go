package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/cmd/raftmq/benchtool/payload"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// jetStream is how often a server syncs its files; "always" is after each write.
type jetStream string

func (j jetStream) as(name string) system {
	fetch := func(ctx context.Context) error {
		_, err := natsServer(ctx)
		return err
	}
	return system{name: name, fetch: fetch, start: j.start, scheduled: true}
}

// natsServer returns the path of the binary, which is built once and then cached.
func natsServer(ctx context.Context) (string, error) {
	path, err := output(ctx, "go", "-C", "scripts/peers", "tool", "-n", "nats-server")
	return strings.TrimSpace(string(path)), err
}

// start runs three servers with a stream that has three replicas.
func (j jetStream) start(ctx context.Context, c *cluster) (sender, error) {
	server, err := natsServer(ctx)
	if err != nil {
		return nil, err
	}
	port := c.ports(6)
	var urls, routes [3]string
	for i := range 3 {
		urls[i] = "nats://" + loopback(port+i)
		if routes[i], err = c.between(port + 3 + i); err != nil {
			return nil, err
		}
	}
	for i := range 3 {
		text := fmt.Sprintf(`server_name: n%d
listen: %q
cluster { name: bench, listen: %q, advertise: %q, routes: ["nats://%s", "nats://%s"] }
jetstream { store_dir: %q, sync_interval: %s, max_file_store: 20GB }
`, i, loopback(port+i), loopback(port+3+i), routes[i], routes[(i+1)%3], routes[(i+2)%3], c.path("data", i), j)
		if err := os.WriteFile(c.path(i, ".conf"), []byte(text), 0o644); err != nil {
			return nil, err
		}
		if err := c.launch(server, "-c", c.path(i, ".conf")); err != nil {
			return nil, err
		}
	}
	c.addresses = urls[:]
	c.connect = connectJetStream(c, urls[:])
	var leader string
	err = c.await(ctx, func() (err error) {
		leader, err = createStream(ctx, strings.Join(urls[:], ","), "bench")
		return err
	})
	// As RaftMQ's clients do, these send to the leader. Another server would forward each message.
	return func(ctx context.Context, l load) (result, error) {
		return sendJetStream(ctx, urls[leader[1]-'0'], l)
	}, err
}

func sendJetStream(ctx context.Context, server string, l load) (result, error) {
	var senders sync.WaitGroup
	var sent atomic.Int64
	errs := make([]error, l.connections)
	begin := time.Now()
	for i := range l.connections {
		senders.Go(func() { errs[i] = send(ctx, server, l, begin.Add(l.duration), &sent) })
	}
	senders.Wait()
	return result{rate: float64(sent.Load()) / time.Since(begin).Seconds()}, errors.Join(errs...)
}

// createStream returns the name of the stream's leader.
func createStream(ctx context.Context, servers, name string) (leader string, err error) {
	nc, err := nats.Connect(servers)
	if err != nil {
		return "", err
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second) // there may be no leader that answers
	defer cancel()
	stream, err := js.CreateStream(ctx, jetstream.StreamConfig{
		Name:     name,
		Subjects: []string{name},
		Storage:  jetstream.FileStorage,
		Replicas: 3,
	})
	if err != nil {
		return "", fmt.Errorf("create a stream: %w", err)
	}
	if in := stream.CachedInfo().Cluster; in != nil && in.Leader != "" {
		return in.Leader, nil
	}
	return "", errors.New("the stream has no leader")
}

// send keeps l.inFlight messages without an answer until end, and waits for the last answers.
func send(ctx context.Context, server string, l load, end time.Time, sent *atomic.Int64) error {
	nc, err := nats.Connect(server)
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
	fill, body, count := payload.New(l.body), make([]byte, l.size), int64(0)
	for ; time.Now().Before(end) && ctx.Err() == nil; count++ {
		fill(body) // PublishAsync has copied the one before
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
