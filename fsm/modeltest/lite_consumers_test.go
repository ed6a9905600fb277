package modeltest

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
)

// syncEvery is how often the SDKs repeat their sets.
const syncEvery = 30 * time.Second

// liteClient is a consumer of lite topics. Its id is its type.
type liteClient struct{ group, id string }

// liteDelivery is a message in a client. Clients keep their handles through resets, deletions and restores.
type liteDelivery struct {
	name, body string
	handle     pop.Handle
	batch      int
}

func (d liteDelivery) until() time.Time { return time.UnixMilli(d.handle.PopTime + d.handle.Invisible) }

func (c liteClient) rival() liteClient {
	return liteClient{c.group, liteClients[1-slices.Index(liteClients, c.id)]}
}

func letters(names string) []string { return strings.Split(names, "") }

func (b *brokerGroup) changeSet(c liteClient, action command.LiteAction, names []string, start lite.Start) error {
	member := lite.Member{Subscription: inParent(c.group), LiteMember: command.LiteMember{Client: c.id}}
	return b.svc.Pop.SubscribeLite(ctx, lite.Change{Member: member, Action: action, Names: names, Start: start})
}

func (w *world) changeSet(c liteClient, action command.LiteAction, names []string, start lite.Start) {
	w.must(home, func(b *brokerGroup) error { return b.changeSet(c, action, names, start) })
	w.catchUp()
}

// liteClientOf returns the client of a step and its consumer group's account. All clients repeat their sets when due.
func (w *world) liteClientOf(s step) (liteClient, *liteAccount) {
	a := w.liteAccount(s[1], "shared")
	if time.Since(w.liteSynced) >= syncEvery {
		w.liteSynced = time.Now()
		for _, group := range liteGroups {
			w.repeatSets(group)
		}
	}
	w.check()
	return liteClient{s[1], s[2]}, a
}

func (w *world) repeatSets(group string) {
	a := w.lite.accounts[group]
	if a == nil {
		return
	}
	for _, id := range liteClients {
		names := slices.DeleteFunc(letters(allNames), func(name string) bool { return !a.wants(id, name) })
		w.changeSet(liteClient{group, id}, command.LiteReplace, names, lite.Start{})
	}
}

func (a *liteAccount) isExclusive() bool { return a.mode == "exclusive" || a.mode == "rewinding" }

// isContested reports whether a name belongs to the other client alone.
func (a *liteAccount) isContested(c liteClient, name string) bool {
	return a.isExclusive() && a.wants(c.rival().id, name)
}

func (w *world) subscribeLite(s step) {
	c, a := w.liteClientOf(s)
	defer a.beginGrace(time.Now())
	if a.mode == "wildcard" {
		return
	}
	start, targets := w.planLiteStart(a, s[4])
	w.changeSet(c, command.LiteAdd, letters(s[3]), start)
	for _, name := range letters(s[3]) {
		if start.From != lite.FromCurrent {
			a.move(name, targets[name])
		} else if a.isContested(c, name) && a.mode == "rewinding" {
			a.move(name, 0)
		}
		if a.isContested(c, name) {
			w.note("lite takeover", c, name)
			delete(a.subscribed, liteSubscription{c.rival().id, name})
		}
		a.subscribed[liteSubscription{c.id, name}] = true
	}
}

func (w *world) unsubscribeLite(s step) {
	c, a := w.liteClientOf(s)
	defer a.beginGrace(time.Now())
	w.changeSet(c, command.LiteRemove, letters(s[3]), lite.Start{})
	a.unsubscribe(c, s[3])
}

func (a *liteAccount) unsubscribe(c liteClient, names string) {
	for _, name := range letters(names) {
		if a.mode == "rewinding" && a.wants(c.id, name) {
			a.move(name, 0)
		}
		delete(a.subscribed, liteSubscription{c.id, name})
	}
}

// syncLite replaces a client's set, perhaps with names that the client has lost without a notice.
func (w *world) syncLite(s step) {
	c, a := w.liteClientOf(s)
	defer a.beginGrace(time.Now())
	w.changeSet(c, command.LiteReplace, letters(s[3]), lite.Start{})
	for _, name := range letters(allNames) {
		a.subscribed[liteSubscription{c.id, name}] = strings.Contains(s[3], name) && !a.isContested(c, name)
	}
}

// leaveDuringReceive removes names after a receive has chosen their messages, and before its take is applied.
func (w *world) leaveDuringReceive(s step) {
	c, a := w.liteClientOf(s)
	defer a.beginGrace(time.Now())
	b := w.cluster[home]
	var batch []liteDelivery
	b.inOneEntry(
		func() error { return b.changeSet(c, command.LiteRemove, letters(s[3]), lite.Start{}) },
		func() (err error) {
			batch, err = b.receiveLite(c, pop.MaxMessages, w.answers)
			return err
		})
	w.catchUp()
	a.unsubscribe(c, s[3])
	w.takeLite(c, batch)
}

func (b *brokerGroup) receiveLite(c liteClient, most, attempt int) (got []liteDelivery, _ error) {
	req := pop.Request{Group: c.group, Topic: liteParent, Client: c.id, Max: most, Invisible: invisible, Deliveries: 2}
	req.MaxBytes, req.AttemptID = b.limits.responseBytes, strconv.Itoa(attempt)
	if c.id == "push" {
		req.Silences = pop.AlwaysReports
		req.OneAtATime = c.group == "h" // as for Go's consumer
	}
	batch, err := b.svc.Pop.ReceiveLite(ctx, req, "")
	if err != nil {
		return nil, err
	}
	defer batch.Release()
	for _, m := range batch.Messages {
		name, body := nameAndBody(copyOf(m.Record))
		got = append(got, liteDelivery{name: name, body: body, handle: m.Handle})
	}
	return got, nil
}

// receiveLite makes one receive, and returns the size of its batch.
func (w *world) receiveLite(c liteClient, most int) int {
	var batch []liteDelivery
	w.must(home, func(b *brokerGroup) (err error) {
		w.observeLite()
		w.auditLite()
		batch, err = b.receiveLite(c, most, w.answers)
		if err != nil {
			w.lite.doubtUntil = time.Now().Add(invisible)
		}
		return err
	})
	if len(batch) == 0 && w.network.reads.failures() == 0 {
		w.lite.handNothing(c)
	}
	w.takeLite(c, batch)
	return len(batch)
}

func (w *world) takeLite(c liteClient, batch []liteDelivery) {
	w.answers++
	byName := map[string][]liteDelivery{}
	for _, d := range batch {
		d.batch = w.answers
		w.note("lite delivery", c, d.body, "offset", d.handle.Offset)
		byName[d.name] = append(byName[d.name], d)
		w.liteCaches[c] = append(w.liteCaches[c], d)
	}
	for name, some := range byName {
		w.lite.hand(c, name, some)
	}
	w.pass(2 * time.Millisecond) // The pop time tells the deliveries of a message apart.
}

func (w *world) consumeLite(s step) {
	c, _ := w.liteClientOf(s)
	w.receiveLite(c, s.number(3))
	w.listenLite(c, s[4])
}

// pollLite consumes for so long that the leader audits its lines, and drops abandoned entries.
func (w *world) pollLite(s step) {
	for range 5 {
		w.consumeLite(step{"lite-consume", s[1], s[2], "1", s[3]})
		w.pass(syncEvery / 2)
	}
}

func (w *world) listenLite(c liteClient, listener string) {
	for i := 0; len(w.liteCaches[c]) > 0 && listener[i%len(listener)] != '-'; i++ {
		d := w.liteCaches[c][0]
		w.liteCaches[c] = w.liteCaches[c][1:]
		if left := time.Until(d.until()); left < 2*electionTime { // The outcome of a repeated call would be unknown.
			w.pass(left)
		}
		w.finishLite(c, d, listener[i%len(listener)])
		w.catchUp()
	}
}

// finishLite reports a listener's result. Behind an unfinished message, a client reports only successes.
func (w *world) finishLite(c liteClient, d liteDelivery, result byte) {
	held, p := w.lite.holds(c.group, d), w.lite.accounts[c.group].in(d.name)
	if result != 'o' && (!held || d.handle.Offset != p.offset) {
		return
	}
	l := p.loans[d.handle.Offset]
	if held && l.isRevocable(time.Now().Add(2*electionTime)) { // The outcome would be unknown.
		return
	}
	w.note("lite listener "+string(result), c, d.body, "held", held)
	tries := 0
	w.must(home, func(b *brokerGroup) (err error) {
		tries++
		switch result {
		case 'o':
			var valid bool
			valid, err = b.ack(c.group, liteParent, d.handle)
			if err == nil && held && !valid {
				return pop.ErrStale
			}
		case 'd':
			err = b.giveUp(c.group, liteParent, d.handle)
			if tries > 1 && errors.Is(err, messaging.ErrStaleHandle) {
				return nil
			}
		default:
			change := pop.Change{Invisible: backOff, Failed: result == 'f', Suspend: result == 'p'}
			_, err = b.svc.Pop.ChangeInvisible(ctx, c.group, liteParent, d.handle, change)
			l.until = time.Now().Add(backOff).Truncate(time.Millisecond)
			p.loans[d.handle.Offset] = l
		}
		return err
	})
	if held && result == 'o' {
		p.acknowledge(d.handle.Offset)
	}
}
