package gateway

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"raftmq/transport/remoting"
)

const (
	// silence is after how long without a response a node counts as silent.
	silence = 1500 * time.Millisecond
	// idleProbe is the time between two probes that nobody has asked for, and minProbePause the least time.
	idleProbe     = 15 * time.Second
	minProbePause = 250 * time.Millisecond
	// renewAfter is the age at which a watch is replaced. A node with access control closes a connection on which no
	// user has signed a request for two minutes.
	renewAfter = time.Minute
	// The pause before a node is dialled again doubles from the first value to the second.
	minRedial, maxRedial = 20 * time.Millisecond, time.Second
)

var errSilent = fmt.Errorf("the node has not responded for %s", silence)

// node watches one address. The node there sends its view whenever that changes.
type node struct {
	g       *Gateway
	address string
	ctx     context.Context
	stop    context.CancelFunc
	// probes wakes a watch that is idle, and redials ends the pause before the next watch.
	probes, redials chan struct{}
	// spares hands spare connections over, and spareCount includes those that are being opened.
	spares     chan spare
	spareCount atomic.Int32

	// These are guarded by cluster.mu.
	view *remoting.GatewayView // nil unless the node can be used
	err  error                 // why it cannot be used
	// brokerGroup is from the last view.
	brokerGroup string
	// pipelinesIn is the term of the last view if the node then took pipelined links, or 0.
	pipelinesIn uint64
	// silentSince is when the node fell silent. It is zero again when the node responds.
	silentSince time.Time
	// refuses says that the last attempt to connect has failed without a timeout.
	refuses bool
}

func startNode(g *Gateway, address string) *node {
	n := &node{g: g, address: address, probes: make(chan struct{}, 1), redials: make(chan struct{}, 1)}
	n.spares = make(chan spare)
	n.ctx, n.stop = context.WithCancel(g.ctx)
	g.wg.Go(n.run)
	return n
}

// probe makes the gateway find out soon whether the node responds.
func (n *node) probe() {
	signal(n.probes)
	signal(n.redials)
}

// run reports what the current watch finds. When that watch is old or silent, a next watch is opened beside it, and
// takes its place only after the node has responded there.
func (n *node) run() {
	var current, next *watch
	findings := make(chan finding)
	due := time.NewTimer(0) // for the next watch
	defer due.Stop()
	for pause := minRedial; ; {
		var redials <-chan struct{}
		if current == nil {
			redials = n.redials
		}
		dueNow := due.C
		if next != nil {
			redials, dueNow = nil, nil
		}
		var f finding
		select {
		case <-n.ctx.Done():
			return
		case <-dueNow:
		case <-redials:
		case f = <-findings:
		}
		switch {
		case f.watch == nil:
			next = startWatch(n, findings)
			continue
		case f.watch != current && f.watch != next:
			continue
		case f.watch == next && f.err == nil:
			if current != nil {
				current.end(nil)
			}
			current, next = next, nil
			due.Reset(renewAfter)
		}
		if f.watch == current || current == nil {
			n.report(f)
		}
		if f.err == nil {
			if n.g.cluster.isUnconfirmedLeader(n) {
				due.Reset(jitter(maxRedial)) // Stale DNS may have led this watch to another node.
			}
			continue
		}
		if time.Since(f.watch.began) > maxRedial {
			pause = minRedial
		}
		due.Reset(jitter(pause))
		pause = min(2*pause, maxRedial)
		switch {
		case f.ended && f.watch == current:
			current = nil
		case f.ended:
			next = nil
		}
	}
}

func (n *node) report(f finding) {
	err := n.g.cluster.report(n, f.view, f.err)
	if errors.Is(err, errOtherCluster) {
		f.watch.end(err) // The next watch brings the view again, when the present cluster may be gone.
	}
}

// jitter keeps many gateways from acting at the same moment.
func jitter(d time.Duration) time.Duration { return d - rand.N(d/4) }
