package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	raftmqPort = 19760
	ownBinary  = "bin/raftmq"
	warmup     = 2 * time.Second
)

// raftmq is one way to run three nodes of RaftMQ.
type raftmq struct {
	binary  string   // "" is that of the work tree
	flags   []string // of the servers
	backlog bool     // a consumer reads old messages from the disk meanwhile
	groups  int      // consumer groups that read all messages meanwhile
	tls     bool     // on all ports
	signed  bool     // clients sign their requests; needs tls
	checked bool     // nodes check them
}

func (r raftmq) run(ctx context.Context, dir string, l load) (res result, err error) {
	server, env, err := r.secure(ctx, filepath.Join(dir, "security"))
	if err != nil {
		return res, err
	}
	if r.backlog {
		server = append(server, "--page-cache-reuse=on") // so that old messages are on the disk only
	}
	cluster := slices.Concat(env, []string{"RAFTMQ_BIN=" + r.binary, "scripts/cluster", "-d", dir})
	defer func() {
		_, downErr := output(context.WithoutCancel(ctx), "env", append(cluster, "down")...)
		err = errors.Join(err, downErr)
	}()
	up := slices.Concat(cluster, []string{"up", "-p", strconv.Itoa(raftmqPort), "--"}, server, r.flags)
	if _, err := output(ctx, "env", up...); err != nil {
		return res, err
	}
	address := fmt.Sprintf("127.0.0.1:%d", raftmqPort)
	env = append(env, "RAFTMQ_NAME_SERVERS="+address)
	if r.backlog {
		if err := storeBacklog(ctx, l, env); err != nil {
			return res, err
		}
	}
	if err := warm(ctx, l, env); err != nil {
		return res, err
	}
	before, err := nodesCPU(dir)
	if err != nil {
		return res, err
	}
	var consumers errgroup.Group
	if r.backlog {
		consumers.Go(func() error { return readBacklog(ctx, l, env) })
	}
	for i := range r.groups {
		consumers.Go(func() error { // it sends next to nothing itself
			_, err := bench(ctx, load{connections: 1, inFlight: 1, size: l.size, rate: 1, duration: l.duration},
				env, "--mode", "both", "--group", fmt.Sprint("readers-", i))
			return err
		})
	}
	res, err = produce(ctx, address, l, env)
	err = errors.Join(err, consumers.Wait())
	after, cpuErr := nodesCPU(dir)
	if l.java == nil { // its warm-up would count too
		res.cpuMicros = float64((after - before).Microseconds()) / (res.rate * l.duration.Seconds())
	}
	return res, errors.Join(err, cpuErr)
}

// secure makes certificates and keys in dir if they are needed. It returns the servers' flags and the clients'
// environment.
func (r raftmq) secure(ctx context.Context, dir string) (server, env []string, err error) {
	if !r.tls {
		return nil, nil, nil
	}
	_, err = output(ctx, ownBinary, "security", "init", dir,
		"--node", "n1=127.0.0.1", "--node", "n2=127.0.0.1", "--node", "n3=127.0.0.1")
	if r.signed {
		env = append(env, "RAFTMQ_CREDENTIALS="+filepath.Join(dir, "tools.yml"))
	}
	if !r.checked {
		server = append(server, "--access-control", "disabled")
	}
	return server, append(env, "RAFTMQ_TLS_CA="+filepath.Join(dir, "ca.pem")), err
}

// rocketMQ is the address of the name server of a RocketMQ cluster that is running.
type rocketMQ string

func (r rocketMQ) run(ctx context.Context, _ string, l load) (result, error) {
	env := []string{"RAFTMQ_NAME_SERVERS=" + string(r)}
	if err := warm(ctx, l, env); err != nil {
		return result{}, err
	}
	return produce(ctx, string(r), l, env)
}

// produce sends with the client that the load names.
func produce(ctx context.Context, nameServer string, l load, env []string) (result, error) {
	if l.java != nil {
		return l.java.send(nameServer, l)
	}
	if l.stock {
		return sendStock(ctx, nameServer, l)
	}
	return bench(ctx, l, env)
}

// warm creates the topic and sends to it for a while.
func warm(ctx context.Context, l load, env []string) error {
	l.duration = warmup
	_, err := bench(ctx, l, env, "--create")
	return err
}

// bench sends with raftmq bench.
func bench(ctx context.Context, l load, env []string, flags ...string) (result, error) {
	r, err := benchReport(ctx, l.duration, env, append([]string{
		"--warmup", "0s", "--connections", strconv.Itoa(l.connections), "--in-flight", strconv.Itoa(l.inFlight),
		"--size", strconv.Itoa(l.size), "--rate", strconv.Itoa(l.rate),
	}, flags...)...)
	return result{rate: r.Produce.MessagesPerSecond, p99Millis: r.Produce.LatencyMillis.P99}, err
}

// report is what raftmq bench prints.
type report struct {
	Produce struct {
		MessagesPerSecond float64
		LatencyMillis     struct{ P99 float64 }
	}
	Consume struct{ MessagesPerSecond float64 }
}

// benchReport runs raftmq bench.
func benchReport(ctx context.Context, d time.Duration, env []string, flags ...string) (r report, err error) {
	command := []string{ownBinary, "bench", "--json", "--duration", d.String()}
	out, err := output(ctx, "env", slices.Concat(env, command, flags)...)
	if err == nil {
		err = json.Unmarshal(out, &r)
	}
	return r, err
}

// nodesCPU is the CPU time that the nodes of a cluster have used.
func nodesCPU(dir string) (sum time.Duration, err error) {
	for _, node := range []string{"n1", "n2", "n3"} {
		pid, err := os.ReadFile(filepath.Join(dir, node, "pid"))
		if err != nil {
			return 0, err
		}
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%s/stat", bytes.Fields(pid)[0]))
		if err != nil {
			return 0, err
		}
		for _, field := range bytes.Fields(stat[bytes.LastIndexByte(stat, ')'):])[12:14] { // user and system time
			ticks, err := strconv.Atoi(string(field))
			if err != nil {
				return 0, err
			}
			sum += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return sum, nil
}
