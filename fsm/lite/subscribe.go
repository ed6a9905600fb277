package lite

import (
	"context"
	"fmt"
	"slices"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
)

const (
	// silenceLimit is how long a set outlives the last call of its client, as in RocketMQ.
	silenceLimit = 3 * time.Minute
	// setsRepeatedWithin is the SDKs' period of 30 s, with some time to reconnect.
	setsRepeatedWithin = 40 * time.Second
	// quotaTolerance is by how many names a client may exceed its quota, which the SDKs enforce themselves.
	quotaTolerance = 300
	maxClientID    = 1024
	// republishPause follows each name that is published again.
	republishPause = 10 * time.Microsecond
)

// Change is a client's request to change its set of lite topics.
type Change struct {
	Member
	Action command.LiteAction
	Names  []string
	// Start moves the whole consumer group in the names of a command.LiteAdd.
	Start Start
	// StaysEvicted reports whether a command.LiteReplace must leave out a name that was taken from the member, even if
	// the name is free again. It may be nil.
	StaysEvicted func(name string) bool
}

// OnEviction sets the function that tells a member of an exclusive group that a name belongs to another member. The
// leader may call it on the state machine's goroutine, so it must be quick, and must not read the tables.
func (s *Service) OnEviction(notify func(m Member, name string)) { s.onEviction.Store(&notify) }

func checkClient(id string) error {
	if id == "" || len(id) > maxClientID {
		return fmt.Errorf("%w: a consumer of lite topics needs a client id of 1 to %d bytes", pop.ErrLimit, maxClientID)
	}
	return nil
}

// Subscribe changes a set, and returns when a majority knows the change. It may be repeated.
func (s *Service) Subscribe(ctx context.Context, c Change) error {
	settings, err := s.Binding(c.Subscription)
	if err != nil {
		return err
	}
	if err := c.normalize(settings); err != nil {
		return err
	}
	t, err := s.leading(ctx)
	if err != nil {
		return err
	}
	if settings.LiteExclusive {
		endTurn, err := t.turns.take(ctx, c.Subscription, c.Names)
		if err != nil {
			return err
		}
		defer endTurn()
	}
	alone := false
	t.clients.update(c.Member, func(known *client) {
		known.changes++
		alone = known.changes == 1
	})
	changes, err := t.changesFor(ctx, c, settings, alone)
	if err == nil {
		err = s.cfg.Commit(t.ctx, changes...) // The change counts as under way until its outcome is known.
	}
	t.clients.update(c.Member, func(known *client) { known.changes-- })
	if err != nil && t.ctx.Err() != nil {
		return pop.ErrReleased
	}
	return err
}

// normalize checks a change, and sorts its names. Only an addition is refused for a bad name: no message can have such
// a name, and a client must still be able to repeat the rest of its set.
func (c *Change) normalize(settings command.LiteGroup) error {
	if c.Action == command.LiteAdd {
		if settings.LiteWildcard {
			return ErrWildcard
		}
		for _, name := range c.Names {
			if err := CheckName(name); err != nil {
				return err
			}
		}
	}
	c.Names = slices.Compact(slices.Sorted(slices.Values(c.Names)))
	c.Names = slices.DeleteFunc(c.Names, func(name string) bool {
		return settings.LiteWildcard || CheckName(name) != nil
	})
	return checkClient(c.Client)
}

// changesFor returns the commands of a change. alone says that no other change of the member is under way.
func (t *term) changesFor(
	ctx context.Context, c Change, settings command.LiteGroup, alone bool,
) ([]command.Change, error) {
	var had, contested, lost []string
	var evictions []command.LiteEviction
	if c.Action == command.LiteReplace && settings.LiteExclusive {
		c.Names, lost = t.splitEvicted(c)
	}
	for _, name := range lost {
		t.Evicted(c.Member, name)
		evictions = append(evictions, command.LiteEviction{LiteMember: c.LiteMember, Name: name})
	}
	for _, name := range c.Names {
		if t.sets.Has(c.Member, []byte(name)) {
			had = append(had, name)
		}
		if c.Action != command.LiteAdd || !settings.LiteExclusive {
			continue
		}
		for _, other := range t.otherSubscribers(c.Member, name) {
			contested = append(contested, name)
			evictions = append(evictions, command.LiteEviction{LiteMember: other, Name: name})
		}
	}
	size, start, moved := t.sets.Size(c.Member), Start{From: FromFirst}, []string(nil)
	growth := len(c.Names) - len(had)
	switch c.Action {
	case command.LiteReplace:
		if alone && growth == 0 && len(had) == size && slices.Equal(lost, t.sets.EvictedNames(c.Member)) {
			return nil, nil
		}
		growth = len(c.Names) - size
	case command.LiteRemove:
		growth = 0
		if settings.LiteResetOnUnsubscribe {
			moved = had
		}
	case command.LiteAdd:
		if c.Start.From != FromCurrent {
			start, moved = c.Start, c.Names
		} else if settings.LiteResetOnTakeover {
			moved = contested
		}
	}
	if err := t.checkGrowth(size, growth, len(contested), settings); err != nil {
		t.refused.Add(1)
		return nil, err
	}
	subscribe := subscribeCommand(c.Member, c.Action, c.Names, settings)
	subscribe.Evictions = evictions
	changes := []command.Change{subscribe}
	reset, err := t.resetNames(ctx, c.Subscription, moved, start)
	if len(reset.Offsets) > 0 {
		changes = append(changes, reset)
	}
	return changes, err
}

// splitEvicted divides a complete set into the names that count, and the names that the member has lost.
func (t *term) splitEvicted(c Change) (names, lost []string) {
	for _, name := range c.Names {
		if t.staysEvicted(c, name) || len(t.otherSubscribers(c.Member, name)) > 0 {
			lost = append(lost, name)
		} else {
			names = append(names, name)
		}
	}
	return names, lost
}

func (t *term) staysEvicted(c Change, name string) bool {
	if !t.sets.WasEvicted(c.Member, name) || t.sets.Has(c.Member, []byte(name)) {
		return false
	}
	// To a node that has not seen the takeover, the name only seems to be free until its owner has repeated its set.
	sawTakeover := t.sets.HasLeft(c.Subscription, inflight.HolderOf(c.Client), []byte(name))
	if !sawTakeover && time.Since(t.began) < setsRepeatedWithin {
		return true
	}
	return c.StaysEvicted != nil && c.StaysEvicted(name)
}

func (s *Service) otherSubscribers(m Member, name string) []command.LiteMember {
	isSelf := func(other command.LiteMember) bool { return other == m.LiteMember }
	return slices.DeleteFunc(s.sets.Subscribers(m.Subscription, []byte(name)), isSelf)
}

// checkGrowth refuses only a set that grows. A name that is taken over does not add to the broker group's total.
func (s *Service) checkGrowth(size, growth, takenOver int, settings command.LiteGroup) error {
	if quota := int(settings.ClientQuota()); growth > 0 && size+growth-quotaTolerance > quota {
		return fmt.Errorf("%w: the client would have %d, and the consumer group's lite-client-quota is %d",
			ErrTooManySubscriptions, size+growth, quota)
	}
	if limit := s.cfg.MaxNames(); growth > takenOver && s.sets.Count()+growth-takenOver > limit {
		return fmt.Errorf("%w: max-lite-topics allows %d in the broker group", ErrTooManySubscriptions, limit)
	}
	return nil
}

func subscribeCommand(m Member, action command.LiteAction, names []string, g command.LiteGroup) command.LiteSubscribe {
	return command.LiteSubscribe{
		Topic:      m.Topic,
		Group:      m.Group,
		LiteMember: m.LiteMember,
		Action:     action,
		Names:      names,
		Exclusive:  g.LiteExclusive,
	}
}

// Republish makes the leader repeat all sets, for a node that has restarted or installed a snapshot. It does not wait.
// It returns false unless Lead runs.
func (s *Service) Republish() (accepted bool) {
	t := s.term.Load()
	if t == nil || t.ctx.Err() != nil {
		return false
	}
	select {
	case t.republish <- struct{}{}:
	default:
	}
	return true
}

func (t *term) republishOnDemand() {
	for {
		select {
		case <-t.republish:
		case <-t.ctx.Done():
			return
		}
		for left := t.sets.Members(); len(left) > 0 && t.sleep(10*time.Millisecond); {
			left = slices.DeleteFunc(left, func(m Member) bool {
				return !t.sleep(time.Duration(t.sets.Size(m))*republishPause) || t.publish(m, false)
			})
		}
	}
}

// removeSilent removes the sets of the clients that this leader has not heard from.
func (t *term) removeSilent() {
	t.clients.forgetSilent()
	if time.Since(t.began) <= silenceLimit {
		return
	}
	for _, m := range append(t.sets.Members(), t.sets.EvictedMembers()...) {
		t.publish(m, true)
	}
}

// publish proposes a member's set as it is, or with ifSilent the removal of a silent member's set. It reports whether
// it has done so. It never does while a change of the member is under way, which the command would undo.
func (t *term) publish(m Member, ifSilent bool) (proposed bool) {
	t.clients.mu.Lock()
	defer t.clients.mu.Unlock()
	known := t.clients.all[m]
	if known != nil && (ifSilent || known.changes > 0) {
		return false
	}
	var names []string
	if !ifSilent {
		names = t.sets.Names(m)
	}
	settings, _ := t.Binding(m.Subscription)
	subscribe := subscribeCommand(m, command.LiteReplace, names, settings)
	subscribe.Republished = !ifSilent
	p := proposalOf(subscribe)
	err := t.cfg.Propose(&command.Proposal{Encode: p, Applied: func(command.Result, error) {}})
	if err != nil {
		t.cfg.Logger.Debug("could not publish a set of lite topics, so its client's next sync counts", "error", err)
	}
	return true
}

func proposalOf(c command.Change) func([]byte, int64) []byte {
	encoded, _ := command.AppendJSON(nil, c.Kind(), c) // These commands have only texts and integers.
	return command.Encoded(encoded)
}
