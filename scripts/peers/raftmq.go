package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"
)

const (
	ownBinary = "bin/raftmq"
	// memoryFolder stands in a variant's flags for a folder in memory, which each node has for itself.
	memoryFolder = "{memory}"
)

var unpaced = []string{"--pace-backlog-reads=false"}

// raftmq is one way to run three nodes of RaftMQ. Whatever their binary is, the work tree's sends to them.
type raftmq struct {
	binary  string        // "" is that of the work tree
	flags   []string      // of the servers
	backlog backlogReader // if not nil, it reads old messages from the disk meanwhile
	groups  int           // consumer groups that read all messages meanwhile
	bucket  bool          // the continuous backup writes to a folder
	tls     bool          // on all ports
	signed  bool          // clients sign their requests; needs tls
	checked bool          // nodes check them
}

func (r raftmq) as(name string) system {
	return system{
		name:      name,
		start:     r.start,
		fresh:     r.backlog != nil, // a backlog that was read is in the page cache
		scheduled: r.backlog == nil && r.groups == 0 && !r.tls,
		raftmq:    true,
	}
}

func (r raftmq) start(ctx context.Context, c *cluster) (sender, error) {
	port := c.ports(30)
	b := broker{machine: c.machine, nameServer: loopback(port)}
	c.connect = b.connect
	var err error
	if b.env, err = r.secure(ctx, c.path("security")); err != nil {
		return nil, err
	}
	for node := range 3 {
		if err := r.launch(c, port, node); err != nil {
			return nil, err
		}
	}
	err = c.await(ctx, func() error {
		_, err := b.command(ctx, "cluster", "leader", "--all", "--timeout", "1s", "--name-servers",
			strings.Join([]string{loopback(port), loopback(port + 10), loopback(port + 20)}, ";"))
		return err
	})
	if err == nil {
		err = c.await(ctx, func() error { return b.createTopic(ctx) })
	}
	if err == nil && r.backlog != nil {
		err = storeBacklog(ctx, b)
	}
	return func(ctx context.Context, l load) (result, error) { return r.send(ctx, b, l) }, err
}

// launch starts a node. Each has ten ports, from first on.
func (r raftmq) launch(c *cluster, first, node int) error {
	id, port := fmt.Sprint("n", node+1), first+10*node
	raftAddress, err := c.between(port + 1)
	if err != nil {
		return err
	}
	args := []string{cmp.Or(r.binary, ownBinary), "server", "--node-id", id, "--data-dir", c.path(id),
		"--bootstrap-expect", "3", "--client-address", loopback(port), "--raft-address", loopback(port + 1),
		"--raft-advertise", raftAddress, "--gossip-address", loopback(port + 2), "--http-address", loopback(port + 3),
		"--join", loopback(first+2+(node+1)%3*10) + "," + loopback(first+2+(node+2)%3*10)}
	c.members = append(c.members, raftmqNode{id, args[0], loopback(port), loopback(port + 3)})
	if c.retention > 0 {
		const allHours = "00;01;02;03;04;05;06;07;08;09;10;11;12;13;14;15;16;17;18;19;20;21;22;23"
		args = append(args, "--file-reserved-time", c.retention.String(), "--delete-when", allHours)
	}
	if r.bucket {
		if err := os.MkdirAll(c.path("bucket"), 0o755); err != nil {
			return err
		}
		args = append(args, "--bucket", c.path("bucket"))
	}
	if r.tls {
		args = append(args, "--security-dir", filepath.Join(c.path("security"), id))
	}
	if r.tls && !r.checked {
		args = append(args, "--access-control", "disabled")
	}
	for _, flag := range r.flags {
		if strings.Contains(flag, memoryFolder) {
			dir, err := os.MkdirTemp("/dev/shm", "peers-")
			if err != nil {
				return err
			}
			c.cleanUp = append(c.cleanUp, func() error { return os.RemoveAll(dir) })
			flag = strings.ReplaceAll(flag, memoryFolder, dir)
		}
		args = append(args, flag)
	}
	if r.backlog != nil {
		args = append(args, "--page-cache-reuse=on") // so that old messages are on the disk only
	}
	return c.launch(args...)
}

// secure makes certificates and keys in dir if they are needed. It returns the clients' environment.
func (r raftmq) secure(ctx context.Context, dir string) (env []string, err error) {
	if !r.tls {
		return nil, nil
	}
	_, err = output(ctx, ownBinary, "security", "init", dir,
		"--node", "n1=127.0.0.1", "--node", "n2=127.0.0.1", "--node", "n3=127.0.0.1")
	if r.signed {
		env = append(env, "RAFTMQ_CREDENTIALS="+filepath.Join(dir, "tools.yml"))
	}
	return append(env, "RAFTMQ_TLS_CA="+filepath.Join(dir, "ca.pem")), err
}

// send sends while the consumers read.
func (r raftmq) send(ctx context.Context, b broker, l load) (result, error) {
	var consumers errgroup.Group
	var readRate float64
	if r.backlog != nil {
		consumers.Go(func() (err error) {
			readRate, err = readBacklog(ctx, b, r.backlog)
			return err
		})
	}
	for i := range r.groups {
		consumers.Go(func() error {
			few := l // it sends next to nothing itself
			few.connections, few.inFlight, few.rate = 1, 1, 1
			_, err := b.bench(ctx, few, "--mode", "both", "--group", fmt.Sprint("readers-", i))
			return err
		})
	}
	res, err := b.send(ctx, l)
	err = errors.Join(err, consumers.Wait())
	res.readRate = readRate
	return res, err
}
