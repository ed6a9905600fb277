package messaging

import (
	"context"

	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
)

func (s *Service) newLite() *lite.Service {
	return lite.New(lite.Config{
		Store:       s.store,
		Queues:      s.Queues,
		Tables:      s.tables,
		Proposer:    s,
		Commit:      s.Commit,
		Take:        func(req pop.Request) *pop.StreamTake { return s.Pop.engine.TakeFromStreams(req) },
		MaxNames:    s.MaxLiteTopics,
		AdmitName:   s.Quotas.AdmitLiteTopic,
		MaxInFlight: s.MaxUnfinished,
		Now:         s.Now,
		Logger:      s.Logger.Named("lite"),
		GiveBack: func(ctx context.Context, of inflight.Subscription, handles []pop.Handle) error {
			_, err := s.Pop.Extend(ctx, of.Group, of.Topic, handles, 0)
			return err
		},
	})
}

// LiteError turns an error of Service.Lite into an Error.
func (s *Service) LiteError(err error) error { return s.Pop.typed(err) }

// liteAvailable returns nil if this node leads a cluster that has lite topics.
func (p *Pop) liteAvailable() error {
	if err := p.available(); err != nil || p.s.tables.Level() >= command.LevelLite {
		return err
	}
	return failure(ErrLevel, "lite topics need feature level %d, and the cluster has level %d: upgrade all nodes, "+
		"then run raftmq cluster upgrade", command.LevelLite, p.s.tables.Level())
}

// ReceiveLite is Receive for a user's consumer of lite topics; see lite.Service.Receive. It creates no consumer group.
// Its handles serve for Ack, ChangeInvisible, Extend and DeadLetter.
func (p *Pop) ReceiveLite(ctx context.Context, req pop.Request, user string) (*pop.Batch, error) {
	if err := p.checkLiteGroup(req.Group); err != nil {
		return nil, err
	}
	req.QueueID = pop.AllQueues
	b, err := p.s.Lite.Receive(ctx, p.checked(req), user)
	if err != nil {
		return nil, p.typed(err)
	}
	return b, nil
}

// NotifyLite waits until ReceiveLite would get something, and reports whether that happened in time.
func (p *Pop) NotifyLite(ctx context.Context, req pop.Request, user string) (bool, error) {
	if err := p.checkLiteGroup(req.Group); err != nil {
		return false, err
	}
	found, err := p.s.Lite.Notify(ctx, p.checked(req), user)
	return found, p.typed(err)
}

// SubscribeLite is lite.Service.Subscribe. The caller has checked the user's permissions.
func (p *Pop) SubscribeLite(ctx context.Context, c lite.Change) error {
	if err := p.checkLiteGroup(c.Group); err != nil {
		return err
	}
	return p.typed(p.s.Lite.Subscribe(ctx, c))
}

func (p *Pop) checkLiteGroup(group string) error {
	if err := p.liteAvailable(); err != nil || p.s.hasGroup(group) {
		return err
	}
	return p.s.notFound(&Error{Reason: ErrNoGroup, Name: group})
}
