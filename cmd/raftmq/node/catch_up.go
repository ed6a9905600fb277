package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftmq/fsm"
	"raftmq/fsm/raftnode"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// logAnswerTimeout is how long one answer of a peer's log may take; goodbyeTimeout how long the last request may.
const (
	logAnswerTimeout = 15 * time.Second
	goodbyeTimeout   = time.Second
)

// receive takes a leader's snapshot before Raft does.
func (n *node) receive(ctx context.Context, leader string, snapshot []byte) error {
	err := n.catchUp.Receive(ctx, leader, snapshot)
	if errors.Is(err, fsm.ErrNotYet) {
		return fmt.Errorf("%w: %w", raftnode.ErrNotYet, err)
	}
	return err
}

// errOldReceiver: nodes of before the catch-up want log bytes within the snapshot.
var errOldReceiver = errors.New(
	"the node's raftmq is older and cannot fetch the messages that this node's Raft log no longer has; upgrade that " +
		"node, or transfer leadership to one of its version")

// canReceive tells by gossip whether a node takes snapshots of this build.
func (n *node) canReceive(nodeID string) error {
	if m, ok := n.members.Member(nodeID); ok && !m.FetchesLog {
		return fmt.Errorf("%s (raftmq %s): %w", nodeID, m.Version, errOldReceiver)
	}
	return nil
}

// dialLog reaches another node's commit log.
func (n *node) dialLog(ctx context.Context, nodeID string) (fsm.LogSource, error) {
	addr := n.clientAddrOf(nodeID)
	if addr == "" {
		return nil, fmt.Errorf("the client address of %s is not known yet", nodeID)
	}
	c, err := n.dialPeer(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &peerLog{c: c, self: n.cfg.NodeID}, nil
}

// peerLog is another node's commit log, over its client port. What it is asked for it keeps for this node.
type peerLog struct {
	c    *client.Client
	self string
}

// Range implements fsm.LogSource.
func (p *peerLog) Range(ctx context.Context, off, n int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, logAnswerTimeout)
	defer cancel()
	b, _, err := p.c.LogRange(ctx, remoting.LogRange{Offset: off, Length: n, Peer: p.self})
	return b, outside(err)
}

// Sum implements fsm.LogSource.
func (p *peerLog) Sum(ctx context.Context, from, to int64) (uint32, int64, error) {
	ctx, cancel := context.WithTimeout(ctx, 4*logAnswerTimeout) // a long log's journal is read
	defer cancel()
	sum, answer, err := p.c.LogSum(ctx, remoting.LogRange{Offset: from, Length: to - from, Peer: p.self})
	return sum, answer.MinOffset, outside(err)
}

func outside(err error) error {
	if errors.Is(err, client.ErrLogOutside) {
		return fmt.Errorf("%w: %w", fsm.ErrSourceOutside, err)
	}
	return err
}

// Close implements fsm.LogSource.
func (p *peerLog) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), goodbyeTimeout)
	defer cancel()
	// If it does not arrive the peer gives up what it keeps in two minutes.
	_, _, _ = p.c.LogSum(ctx, remoting.LogRange{Peer: p.self, Done: true})
	return p.c.Close()
}
