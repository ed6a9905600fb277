package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/membership/peers"
	"raftmq/transport/api"
	"raftmq/transport/auth/guard"
	"raftmq/transport/client"
	"raftmq/transport/keys"
	"raftmq/transport/remoting"
)

// logAnswerTimeout is how long one answer from a peer's commit log may take.
const logAnswerTimeout = 15 * time.Second

var errNoLeader = errors.New("no leader is known; try again")

// peerClient sends requests to the client ports of the group's other nodes. It secures each connection, whatever
// context the caller has.
type peerClient struct {
	self  string
	keys  *keys.Keyring
	conns *client.Cluster
	peers *peers.Peers // set before Raft starts
}

// dial makes a connection that belongs to the caller.
func (p *peerClient) dial(ctx context.Context, addr string) (*client.Client, error) {
	return client.Dial(p.keys.With(ctx), addr)
}

// Ask sends a request to the node at an address. An operator's change gets a connection of its own, because the shared
// connection would still deliver the change after ctx has ended, for example when a network partition ends.
func (p *peerClient) Ask(ctx context.Context, addr string, cmd *remoting.Command) (*remoting.Command, error) {
	options := client.OptionsOf(p.keys.With(ctx))
	options.Alone = guard.IsChange(cmd.Code)
	return p.conns.InvokeAt(client.With(ctx, options), addr, cmd)
}

// Forward sends a request to the leader.
func (p *peerClient) Forward(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	id, addr := p.peers.Leader()
	if addr == "" {
		return nil, errNoLeader
	}
	if id == p.self {
		return nil, fmt.Errorf("this node leads: %w", errNoLeader)
	}
	resp, err := p.Ask(ctx, addr, cmd)
	if err != nil {
		return nil, fmt.Errorf("forward to leader %s at %s: %w", id, addr, err)
	}
	return resp, nil
}

func (p *peerClient) addrOf(nodeID string) (string, error) {
	if addr := p.peers.ClientAddr(nodeID); addr != "" {
		return addr, nil
	}
	return "", fmt.Errorf("the client address of %s is not known yet", nodeID)
}

// to returns the shared connection to a node.
func (p *peerClient) to(ctx context.Context, nodeID string) (*client.Client, error) {
	addr, err := p.addrOf(nodeID)
	if err != nil {
		return nil, err
	}
	return p.conns.Client(p.keys.With(ctx), addr)
}

// operate is client.Call on the shared connection to a node.
func operate[Request, Response any](
	ctx context.Context, p *peerClient, nodeID string,
	op *api.Operation[Request, Response], request Request, response *Response,
) error {
	c, err := p.to(ctx, nodeID)
	if err != nil {
		return err
	}
	return client.Call(ctx, c.Invoke, op, request, response)
}

// status asks a node for its status.
func (p *peerClient) status(ctx context.Context, nodeID string, timeout time.Duration) (*api.NodeStatus, error) {
	addr, err := p.addrOf(nodeID)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(p.keys.With(ctx), timeout)
	defer cancel()
	return client.NodeStatus(ctx, addr)
}

// findFollower returns the first other voter that follows this node and whose status is as wanted, or "".
func (p *peerClient) findFollower(ctx context.Context, wanted func(*api.NodeStatus) bool) (nodeID string) {
	for _, id := range p.peers.Voters() {
		if id == p.self {
			continue
		}
		if s, err := p.status(ctx, id, time.Second); err == nil && s.LeaderID == p.self && wanted(s) {
			return id
		}
	}
	return ""
}

// copies lists the other members, from which the store can fetch damaged log bytes. The leader comes first.
func (p *peerClient) copies() (list []store.Copy) {
	leader, _ := p.peers.Leader()
	for _, id := range p.peers.Members() {
		if id == p.self || p.peers.ClientAddr(id) == "" {
			continue
		}
		at := len(list)
		if id == leader {
			at = 0
		}
		fetch := func(ctx context.Context, from, to int64, w io.Writer) error {
			c, err := p.to(ctx, id)
			if err != nil {
				return err
			}
			return c.FetchLog(ctx, from, to, w)
		}
		list = slices.Insert(list, at, store.Copy{Node: id, Fetch: fetch})
	}
	return list
}

// dialLog connects to another node's commit log.
func (p *peerClient) dialLog(ctx context.Context, nodeID string) (fsm.LogSource, error) {
	addr, err := p.addrOf(nodeID)
	if err != nil {
		return nil, err
	}
	c, err := p.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &peerLog{c: c, self: p.self}, nil
}

// peerLog is an fsm.LogSource over another node's client port. That node does not delete what this one asks for.
type peerLog struct {
	c    *client.Client
	self string
}

func (p *peerLog) Range(ctx context.Context, off, n int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, logAnswerTimeout)
	defer cancel()
	b, _, err := p.c.LogRange(ctx, remoting.LogRange{Offset: off, Length: n, Peer: p.self, Compressed: true})
	return b, sourceError(err)
}

func (p *peerLog) Sum(ctx context.Context, from, to int64) (uint32, int64, error) {
	ctx, cancel := context.WithTimeout(ctx, 4*logAnswerTimeout) // The peer reads the journal of a long log.
	defer cancel()
	sum, answer, err := p.c.LogSum(ctx, remoting.LogRange{Offset: from, Length: to - from, Peer: p.self})
	return sum, answer.MinOffset, sourceError(err)
}

func sourceError(err error) error {
	if errors.Is(err, client.ErrLogOutside) {
		return fmt.Errorf("%w: %w", fsm.ErrSourceOutside, err)
	}
	return err
}

func (p *peerLog) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	// If this request is lost, the peer releases the log after two minutes.
	_, _, _ = p.c.LogSum(ctx, remoting.LogRange{Peer: p.self, Done: true})
	return p.c.Close()
}
