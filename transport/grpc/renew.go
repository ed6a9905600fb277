package grpc

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"raftmq/fsm/pop"

	"golang.org/x/sync/errgroup"
)

// A push consumer does not say how long it needs for a message. The node that has handed the message to it keeps the
// message invisible for as long as any node sees that the consumer lives. The handle stays the same.

const (
	// lease is how long a message is invisible from its delivery, or from its consumer's last sign of life, on.
	lease = 30 * time.Second
	// renewAfter is when a lease is renewed. The rest of it is enough for an election.
	renewAfter    = 10 * time.Second
	renewInterval = 2 * time.Second
	// maxRenewal is how long one delivery can last.
	maxRenewal = 3 * time.Hour
	// lastAcks is how long a consumer that is shutting down may still acknowledge messages.
	lastAcks = 3 * time.Second
)

type subscriptionKey struct{ brokerGroup, group, topic string }

type heldKey struct {
	subscriptionKey
	handle pop.Handle
}

// heldMessage is a message that a push consumer is working on. Its present lease began at renewed.
type heldMessage struct{ delivered, renewed time.Time }

func (s *session) hold(key subscriptionKey, handles []pop.Handle) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.held == nil {
		s.held = map[heldKey]*heldMessage{}
	}
	for _, handle := range handles {
		s.held[heldKey{key, handle}] = &heldMessage{now, now}
	}
}

// drop ends the renewal of messages. It reports whether any of them was being renewed.
func (s *session) drop(key subscriptionKey, handles []pop.Handle) (held bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := len(s.held)
	for _, handle := range handles {
		delete(s.held, heldKey{key, handle})
	}
	return len(s.held) < before
}

// holdsLocked reports whether the consumer has messages of a broker group.
func (s *session) holdsLocked(brokerGroup string) bool {
	for key := range s.held {
		if key.brokerGroup == brokerGroup {
			return true
		}
	}
	return false
}

// due returns a broker group's messages that were last renewed before a time. It forgets all that were held for too
// long, or whose lease has certainly ended.
func (s *session) due(brokerGroup string, now, renewedBefore time.Time) map[subscriptionKey][]pop.Handle {
	s.mu.Lock()
	defer s.mu.Unlock()
	due := map[subscriptionKey][]pop.Handle{}
	for key, m := range s.held {
		switch {
		case now.Sub(m.delivered) > maxRenewal, now.Sub(m.renewed) > lease+renewAfter:
			delete(s.held, key)
		case key.brokerGroup == brokerGroup && !m.renewed.After(renewedBefore):
			due[key.subscriptionKey] = append(due[key.subscriptionKey], key.handle)
		}
	}
	return due
}

// extend makes messages invisible for a time from now on. What fails is due again at the next look.
func (s *session) extend(ctx context.Context, now time.Time, due map[subscriptionKey][]pop.Handle, by time.Duration) {
	for key, all := range due {
		for handles := range slices.Chunk(all, pop.MaxHandles) {
			r := &receipts{Group: key.group, Topic: key.topic, Handles: handles, Invisible: by}
			stale, err := extendHandles.ask(ctx, s.server, key.brokerGroup, s.RemoteAddr(), r)
			if err != nil {
				s.server.logger.Debug("could not renew messages", "client", s.clientID, "error", err)
				continue
			}
			s.mu.Lock()
			for i, handle := range handles {
				if m := s.held[heldKey{key, handle}]; i < len(*stale) && (*stale)[i] {
					delete(s.held, heldKey{key, handle})
				} else if m != nil {
					m.renewed = now.Add(by - lease)
				}
			}
			s.mu.Unlock()
		}
	}
}

// release lets the leases of a consumer that is shutting down end soon.
func (s *session) release(ctx context.Context) {
	now := time.Now()
	gather(ctx, s.server, s.server.brokerGroups(), false, func(ctx context.Context, name string) (*nothing, error) {
		s.extend(ctx, now, s.due(name, now, now.Add(maxRenewal)), lastAcks)
		return nil, nil
	})
}

// giveBack makes messages visible again that have not reached their consumer.
func (c *call) giveBack(t *take, handles []pop.Handle) {
	c.session.drop(t.key(), handles)
	ctx, cancel := context.WithTimeout(context.Background(), announceTime)
	defer cancel()
	c.session.extend(ctx, time.Now(), map[subscriptionKey][]pop.Handle{t.key(): handles}, 0)
}

func (s *Server) renewUntil(ctx context.Context) {
	tick := time.NewTicker(renewInterval)
	defer tick.Stop()
	for {
		select {
		case now := <-tick.C:
			if s.several() {
				for _, name := range s.brokerGroups() { // one that is down holds up no other
					s.goOnce(&s.brokerGroup(name).renewing, func() { s.renew(ctx, name, now) })
				}
			} else {
				s.renew(ctx, s.own(), now)
			}
			s.tidy(now)
		case <-ctx.Done():
			return
		}
	}
}

// renew renews the leases that are due in a broker group.
func (s *Server) renew(ctx context.Context, brokerGroup string, now time.Time) {
	ctx, cancel := context.WithTimeout(ctx, renewAfter)
	defer cancel()
	var all errgroup.Group
	all.SetLimit(announcers)
	for _, one := range s.report(ctx, brokerGroup, now) {
		all.Go(func() error {
			one.end(ctx)
			return nil
		})
	}
	_ = all.Wait() // no function fails
	for _, one := range s.sessions() {
		if due, by := one.renewal(brokerGroup, now); len(due) > 0 {
			all.Go(func() error {
				one.extend(ctx, now, due, by)
				return nil
			})
		}
	}
	_ = all.Wait()
}

// renewal returns the messages whose lease is to be renewed, and how much is left of the new one.
func (s *session) renewal(brokerGroup string, now time.Time) (due map[subscriptionKey][]pop.Handle, by time.Duration) {
	s.mu.Lock()
	silence := min(now.Sub(s.seenLocked(now)), now.Sub(s.exchanged[brokerGroup].seenAnywhere))
	s.mu.Unlock()
	due = s.due(brokerGroup, now, now.Add(-max(renewAfter, silence+renewInterval)))
	for key, handles := range due {
		if !s.stillConsumes(key.group, key.topic) {
			s.drop(key, handles)
			delete(due, key)
		}
	}
	return due, max(lease-silence, 0)
}

var extendHandles = operation[receipts, staleHandles]{
	name: "Extend",
	run: func(s *Server, ctx context.Context, _ netip.AddrPort, r *receipts) (*staleHandles, error) {
		stale, err := s.messaging.Pop.Extend(ctx, r.Group, r.Topic, r.Handles, r.Invisible)
		if errors.Is(staleIfGone(err), errStale) {
			stale, err = slices.Repeat([]bool{true}, len(r.Handles)), nil
		}
		return (*staleHandles)(&stale), err
	},
}
