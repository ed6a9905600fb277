package gateway

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"time"

	"raftmq/transport/remoting"
)

// maxViewBytes is many times the view of the largest cluster.
const maxViewBytes = 256 << 10

// watch is one connection on which a node sends its views and responds to probes.
type watch struct {
	node     *node
	began    time.Time
	ctx      context.Context
	end      context.CancelCauseFunc
	findings chan<- finding
}

// finding is a node's view, or the reason why a watch has no view.
type finding struct {
	watch *watch
	view  *remoting.GatewayView
	err   error
	ended bool // this is the watch's last finding
}

// heard is a frame on a watch. Its view is nil if nothing has changed.
type heard struct {
	view       *remoting.GatewayView
	isResponse bool
}

func startWatch(n *node, findings chan<- finding) *watch {
	w := &watch{node: n, began: time.Now(), findings: findings}
	w.ctx, w.end = context.WithCancelCause(n.ctx)
	n.g.wg.Go(func() {
		err := w.run()
		w.end(err)
		w.tell(finding{err: err, ended: true})
	})
	return w
}

func (w *watch) tell(f finding) {
	f.watch = w
	select {
	case w.findings <- f:
	case <-w.node.ctx.Done():
	}
}

// run probes the node, and returns why the connection has ended. A late response makes the last view valid again.
func (w *watch) run() error {
	g := w.node.g
	conn, err := g.dial(w.ctx, w.node.address, "", g.cfg.TLS)
	if err != nil {
		return err
	}
	frames := make(chan heard)
	g.wg.Go(func() { w.end(w.read(conn, frames)) })

	var view *remoting.GatewayView
	var late, lost, rested <-chan time.Time
	var asked <-chan struct{}
	for idle, silent := time.After(0), false; ; {
		select {
		case <-w.ctx.Done():
			return context.Cause(w.ctx)
		case <-rested:
			asked = w.node.probes
		case <-asked:
			idle = time.After(0)
		case <-idle:
			if _, err := conn.Write(ownRequest(remoting.RequestGatewayWatch, 0, nil)); err != nil {
				return err
			}
			asked, late, lost = nil, time.After(silence), time.After(openTimeout)
		case <-late:
			silent = true
			w.tell(finding{err: errSilent})
		case <-lost:
			return errSilent
		case frame := <-frames:
			if frame.isResponse {
				late, lost = nil, nil
				rested, idle = time.After(minProbePause), time.After(jitter(idleProbe))
			}
			if frame.view != nil {
				view = frame.view
			}
			if view != nil && (frame.view != nil || silent) {
				w.tell(finding{view: view})
			}
			silent = false
		}
	}
}

// read decodes the frames of a connection, and returns why that has ended.
func (w *watch) read(conn net.Conn, frames chan<- heard) error {
	reader := remoting.NewFrameReader(maxViewBytes)
	var cmd remoting.Command
	for first := true; ; first = false {
		err := reader.Read(conn, &cmd)
		if err != nil && first && w.node.g.cfg.TLS == nil {
			return fmt.Errorf("%w; if the node requires TLS, give the gateway --tls-ca", err)
		}
		if err != nil {
			return fmt.Errorf("the connection has ended: %w", err)
		}
		frame := heard{isResponse: cmd.IsResponse()}
		if frame.isResponse {
			if err := refusalOf(&cmd); err != nil {
				return err
			}
		}
		if len(cmd.Body) > 0 {
			frame.view = new(remoting.GatewayView)
			if err := json.Unmarshal(cmd.Body, frame.view); err != nil {
				return fmt.Errorf("the node's view of its cluster cannot be read: %w", err)
			}
		}
		select {
		case frames <- frame:
		case <-w.ctx.Done():
			return nil
		}
	}
}
