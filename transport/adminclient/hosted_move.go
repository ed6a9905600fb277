package adminclient

import (
	"context"
	"maps"
	"slices"

	"raftmq/fsm/command"
	"raftmq/transport/api"
)

// Host lets a Move use the brokers of a RocketMQ like broker groups. Its methods cover both sides.
type Host interface {
	// ReadShare is api.GetShare. Calls may overlap.
	ReadShare(ctx context.Context, broker, topic string, s *api.ShareDetails) error
	// ChangeShares is api.ChangeShare for several brokers. It returns when the routes show the change.
	ChangeShares(ctx context.Context, m HostedMove, brokers []string, c api.ShareChange) error
	// PutOrder gives an ordered topic the list of the wanted shares, or the list for a pause.
	PutOrder(ctx context.Context, m HostedMove, paused bool) error
}

// HostedMove is a Move with shares on RocketMQ. Package migration plans such a move and adds stages to it, so this type
// exposes the state and the single steps of the Move.
type HostedMove struct{ *Move }

// NewHostedMove returns a move that has read nothing yet. Call Read and Survey before the steps of the Move.
func NewHostedMove(host Host, topic string, to []string, pause bool) HostedMove {
	return HostedMove{&Move{Topic: topic, To: to, host: host, pause: pause, shares: map[string]*api.ShareDetails{}}}
}

// Read asks some brokers for their shares.
func (m HostedMove) Read(ctx context.Context, brokers []string) error { return m.read(ctx, brokers) }

// Survey derives From and the Settings from the shares, and reports whether a share is paused. The move leaves it to
// its caller to wait for broadcasting consumers.
func (m HostedMove) Survey() (paused bool) {
	paused, _ = m.survey(true)
	return paused
}

// Pauses reports whether the topic refuses sends during the move.
func (m HostedMove) Pauses() bool { return m.pause }

// Shares returns the shares that were last read, by broker.
func (m HostedMove) Shares() map[string]*api.ShareDetails { return m.shares }

// Share returns a broker's share, or nil.
func (m HostedMove) Share(broker string) *api.ShareDetails { return m.shares[broker] }

// Holders returns the sorted names of the brokers that have a share.
func (m HostedMove) Holders() []string { return m.holders() }

// Settings returns the settings of new shares, which the caller may change.
func (m HostedMove) Settings() *api.CatalogTopic { return &m.like }

// Consumers returns the topic's consumer groups that have offsets, by their names.
func (m HostedMove) Consumers() map[string]api.CatalogGroup { return m.consumers() }

// Broadcasters returns the topic's broadcasting consumer groups that are online.
func (m HostedMove) Broadcasters() []api.CatalogGroup {
	byName := map[string]api.CatalogGroup{}
	for _, broker := range slices.Concat(m.holders(), m.From) { // The settings of an open share count.
		for _, g := range m.shares[broker].Broadcasters {
			byName[g.GroupName] = g
		}
	}
	return slices.Collect(maps.Values(byName))
}

// WantedList returns the ordered list of the topic. RocketMQ refuses no send, so during a pause the list has no queues.
func (m HostedMove) WantedList(paused bool) string {
	queues := m.wantedQueues()
	if paused {
		queues = map[string]int{m.To[0]: 0}
	}
	return orderChange(m.Topic, queues).GetString("value")
}

// NeedsPause says why the topic's keys must not move while producers send, or returns "".
func (m HostedMove) NeedsPause() string { return needsPause(m.like) }

// Open opens a broker's share for sends.
func (m HostedMove) Open(ctx context.Context, broker string) error {
	return m.change(ctx, []string{broker}, api.ShareChange{}, command.ShareOpen)
}

// Show gives some brokers a closed share, in which all consumer groups have offsets.
func (m HostedMove) Show(ctx context.Context, brokers []string) error {
	return m.welcome(ctx, brokers, command.ShareClosed)
}
