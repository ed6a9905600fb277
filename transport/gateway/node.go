package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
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
	// renewAfter is the age at which a watch moves to a new connection. A node with access control closes a connection
	// on which no user has signed a request for two minutes.
	renewAfter = time.Minute
	// The pause before a node is dialled again doubles from the first value to the second.
	minRedial, maxRedial = 20 * time.Millisecond, time.Second
	// maxViewBytes is many times the view of the largest cluster.
	maxViewBytes = 256 << 10
)

var errSilent = fmt.Errorf("the node has not responded for %s", silence)

// node watches one address. The node there sends its view whenever that changes.
type node struct {
	g       *Gateway
	address string
	ctx     context.Context
	stop    context.CancelFunc
	asked   chan struct{}
	// silences counts how often the node was found silent.
	silences atomic.Uint64

	view *remoting.GatewayView // guarded by cluster.mu; nil unless the node can be used
	err  error                 // guarded by cluster.mu: why it cannot be used
}

func startNode(g *Gateway, address string) *node {
	n := &node{g: g, address: address, asked: make(chan struct{}, 1)}
	n.ctx, n.stop = context.WithCancel(g.ctx)
	g.wg.Go(n.run)
	return n
}

// probe makes the gateway find out soon whether the node responds.
func (n *node) probe() { signal(n.asked) }

func (n *node) run() {
	pause := minRedial
	for n.ctx.Err() == nil {
		began := time.Now()
		err := n.watch()
		if time.Since(began) > maxRedial {
			pause = minRedial
		}
		if err == nil {
			continue
		}
		if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() || errors.Is(err, errSilent) {
			n.silences.Add(1)
		}
		_ = n.g.cluster.report(n, nil, err)
		select {
		case <-time.After(jitter(pause)):
		case <-n.asked:
		case <-n.ctx.Done():
		}
		pause = min(2*pause, maxRedial)
	}
}

// jitter keeps many gateways from acting at the same moment.
func jitter(d time.Duration) time.Duration { return d - rand.N(d/4) }

// watch uses one connection. It returns nil when the connection is to be renewed.
func (n *node) watch() error {
	ctx, end := context.WithCancelCause(n.ctx)
	defer end(nil)
	conn, err := n.g.dial(ctx, n.address, "", n.g.cfg.TLS)
	if err != nil {
		return err
	}
	responded, read := make(chan struct{}, 1), make(chan struct{})
	go func() {
		defer close(read)
		end(n.read(conn, responded))
	}()
	defer func() {
		end(nil)
		<-read
	}()
	request := ownRequest(remoting.RequestGatewayWatch, nil)
	for renew := time.Now().Add(renewAfter); time.Now().Before(renew); {
		if _, err := conn.Write(request); err != nil {
			return err
		}
		select {
		case <-responded:
		case <-ctx.Done():
		case <-time.After(silence):
			return errSilent
		}
		sleep(ctx, minProbePause)
		select {
		case <-time.After(jitter(idleProbe)):
		case <-n.asked:
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// read reports the views that come on a connection, and returns why that has ended.
func (n *node) read(conn net.Conn, responded chan<- struct{}) error {
	frames := remoting.NewFrameReader(maxViewBytes)
	var cmd remoting.Command
	for first := true; ; first = false {
		err := frames.Read(conn, &cmd)
		if err != nil && first && n.g.cfg.TLS == nil {
			return fmt.Errorf("%w; if the node requires TLS, give the gateway --tls-ca", err)
		}
		if err != nil {
			return fmt.Errorf("the connection has ended: %w", err)
		}
		if cmd.IsResponse() {
			if err := refusalOf(&cmd); err != nil {
				return err
			}
			signal(responded)
		}
		if len(cmd.Body) == 0 {
			continue
		}
		view := new(remoting.GatewayView)
		if err := json.Unmarshal(cmd.Body, view); err != nil {
			return fmt.Errorf("the node's view of its cluster cannot be read: %w", err)
		}
		if err := n.g.cluster.report(n, view, nil); errors.Is(err, errOtherCluster) {
			return err // The next connection brings the view again, when the present cluster may be gone.
		}
	}
}
