package modeltest

import (
	"cmp"
	"slices"
	"time"

	"raftmq/fsm/command"
	"raftmq/transport/api"
)

const (
	// copyTime is how long a listing may take to be copied once all is well. A leader may have lost a request.
	copyTime = 15 * time.Second
	// staleRoutes is how long producers still send to a share that was closed.
	staleRoutes = command.ClosingTime - 10*time.Second
)

// share is a topic's part in one broker group.
type share struct {
	exists bool
	closed time.Time // zero while it is open
}

func (s share) isOpen() bool { return s.exists && s.closed.IsZero() }

// all returns the numbers of the cluster's broker groups.
func (w *world) all() []int { return []int{home, further}[:len(w.cluster)] }

// holders returns the broker groups that have a share of a topic.
func (w *world) holders(topic string) []int {
	return slices.DeleteFunc(w.all(), func(on int) bool { return !w.topics[topic].shares[on].exists })
}

// terms changes with each new leader.
func (w *world) terms() (sum uint64) {
	for _, b := range w.cluster {
		sum += b.term
	}
	return sum
}

func (w *world) isDown(on int) bool { return w.cluster[on].down }

// isAway reports whether consumers fail to reach a broker group.
func (w *world) isAway(on int) bool { return w.cluster[on].down || w.cluster[on].hidden }

// firstShares places a new topic: in all broker groups, unless it has a dedup window or they do not hear each other.
func (w *world) firstShares(t topic) (shares [maxBrokerGroups]share) {
	some := slices.DeleteFunc(w.all(), w.isDown)
	if len(some) == 0 || t.window || w.network.link.Load().fault != "" {
		some = append(some, home)[:1]
	}
	for _, on := range some {
		shares[on].exists = true
	}
	return shares
}

// shareToSend chooses among the shares in a producer's route, and avoids a broker group that is down.
func (w *world) shareToSend(t topic) int {
	some := slices.DeleteFunc(w.all(), func(on int) bool {
		return !t.shares[on].isOpen() && time.Since(t.shares[on].closed) > staleRoutes
	})
	if up := slices.DeleteFunc(slices.Clone(some), w.isDown); len(up) > 0 {
		some = up
	}
	on := some[(len(w.messages)+len(w.messages)/int(2*t.write))%len(some)]
	w.need(on)
	return on
}

// grow lets the further broker group join, unless it has. The link is well until then.
func (w *world) grow(step) {
	if len(w.cluster) > 1 {
		return
	}
	w.note("second broker group")
	w.cluster = append(w.cluster, openBrokerGroup(w.t, w.network, further, w.cluster[home].limits))
	for began := time.Now(); ; {
		w.awaitLeader()
		if err := w.cluster[further].joinHome(); err == nil {
			break
		} else if time.Since(began) > copyTime {
			violate("refusal", "the second broker group cannot join: %v", err)
		}
	}
	w.awaitCopies()
}

// awaitCopies ends the faults between the broker groups, and returns when each has the listing of the other.
func (w *world) awaitCopies() {
	if len(w.cluster) == 1 {
		return
	}
	w.need(w.all()...)
	w.network.setFault("")
	for began, a, b := time.Now(), w.cluster[home], w.cluster[further]; ; time.Sleep(electionTime) {
		if w.awaitLeader(); a.hasCopyOf(b) && b.hasCopyOf(a) {
			return
		} else if time.Since(began) > copyTime {
			violate("old directory", "a copy differs from its listing after %v without a fault", copyTime)
		}
	}
}

// checkRoutes judges Whole-List: each broker group knows all shares of a spread topic, whatever has failed since.
func (w *world) checkRoutes() {
	for name := range w.topics {
		for _, b := range w.cluster {
			if want, got := w.holders(name), b.node.Tables.Shares(name); len(want) > 1 && len(got) != len(want) {
				violate("wrong route", "%s has the shares %+v of %s", brokerNames[b.on], got, name)
			}
		}
	}
}

// place creates a topic in some broker groups, or makes the requests of admin.Move without a pause.
func (w *world) place(s step) {
	w.grow(s)
	name := s[1]
	wanted := func(on int) bool { return s[2] == "both" || s[2] == sides[on] }
	t, exists := w.topics[name]
	if !exists {
		shares := [maxBrokerGroups]share{{exists: wanted(home)}, {exists: wanted(further)}}
		w.putTopic(name, topic{read: 2, write: 2, shares: shares})
		return
	} else if t.window {
		return
	}
	w.awaitCopies()
	var prepare api.ShareChange
	for _, on := range w.holders(name) {
		details := w.cluster[on].share(name)
		prepare.Topic = details.Topic
		for _, g := range details.Consumers {
			same := func(other api.CatalogGroup) bool { return other.GroupName == g.GroupName }
			prepare.Consumers = append(slices.DeleteFunc(prepare.Consumers, same), g)
		}
	}
	change := func(on int, c api.ShareChange, state command.ShareState) {
		w.note("share changed", name, brokerNames[on], cmp.Or(state, "open"))
		w.must(on, func(b *brokerGroup) error { return b.changeShare(c, state) })
	}
	for _, on := range w.all() {
		if wanted(on) && !t.shares[on].isOpen() {
			change(on, prepare, command.ShareClosed)
			change(on, api.ShareChange{Topic: prepare.Topic}, command.ShareOpen)
			t.shares[on] = share{exists: true}
			w.welcome(name, on, prepare.Consumers)
		}
	}
	for _, on := range w.all() {
		if !wanted(on) && t.shares[on].isOpen() {
			t.shares[on].closed = time.Now()
			change(on, api.ShareChange{Topic: prepare.Topic, Gently: true}, command.ShareClosed)
		}
	}
	w.putShares(name, t)
}

// putShares notes the new shares of a topic. A consumer's mode may change with them, if they had different ones.
func (w *world) putShares(name string, t topic) {
	w.topics[name] = t
	w.awaitCopies()
	for _, g := range groups {
		w.rebalance(g, name)
	}
}

// welcome notes that a share has opened with the first offsets of all groups that have some in the topic.
func (w *world) welcome(topic string, on int, named []api.CatalogGroup) {
	for group, a := range w.accounts {
		if s := a.topics[topic]; slices.Contains(s.reached[:], true) {
			w.reach(group, topic, on, false)
		} else if slices.ContainsFunc(named, func(g api.CatalogGroup) bool { return g.GroupName == group }) {
			a.awaited[topic] = true
		}
	}
}

// vacate deletes the closed share of a topic once it takes no sends, unless the operator is warned of a loss.
func (w *world) vacate(s step) {
	name, t := s[1], w.topics[s[1]]
	on := slices.IndexFunc(t.shares[:], func(s share) bool { return !s.closed.IsZero() })
	if on < 0 {
		return
	}
	w.awaitCopies()
	w.pass(command.ClosingTime + copyTime/3 - time.Since(t.shares[on].closed))
	if s[2] == "consumed" {
		for _, g := range groups {
			w.consumeAll(g)
		}
	}
	if w.catchUp(); !w.cluster[on].isSpent(name) {
		w.note("share kept", name, brokerNames[on])
		return
	}
	w.note("share deleted", name, brokerNames[on])
	w.deleteShare(name, on)
	w.dropShares(name, []int{on})
	t.shares[on] = share{}
	w.putShares(name, t)
}

// discardStranded discards the dead letters whose topic was deleted in their broker group, and may exist in the other
// one. Their resend would be refused.
func (w *world) discardStranded(group string) {
	a := w.accounts[group]
	for _, d := range slices.Clone(a.dead) {
		if len(w.cluster) > 1 && !w.topics[w.messages[d.id].topic].shares[d.on].exists {
			a.dead = slices.DeleteFunc(a.dead, func(other deadLetter) bool { return other == d })
			w.must(d.on, func(b *brokerGroup) error { return b.settleOne(group, d.offset, false) })
		}
	}
}

// cool pushes all messages out of memory. Until then a new group begins at the first one, wherever it has begun.
func (w *world) cool(step) {
	w.mustIn(slices.DeleteFunc(w.all(), w.isDown), (*brokerGroup).fillSegment)
}

// side returns the broker group that a step names.
func (w *world) side(s step) *brokerGroup {
	w.grow(s)
	return w.cluster[slices.Index(sides, s[1])]
}

// takeDown ends all nodes of a broker group until a step needs it.
func (w *world) takeDown(s step) {
	b := w.side(s)
	w.note("broker group down", s[1])
	b.follow()
	b.down = true
}

// outage keeps a broker group down for minutes, while applications go on with the other broker group.
func (w *world) outage(s step) {
	w.takeDown(s)
	for range 3 {
		w.pass(45 * time.Second)
		for _, name := range topics {
			if t := w.topics[name]; t.shares[home].isOpen() && t.shares[further].isOpen() {
				w.sendPlain(step{"send", name, "1", "x"})
			}
		}
		for _, g := range groups {
			w.consume(step{"consume", g, "oldest", s[2]})
		}
	}
}

// need starts the broker groups again that are down.
func (w *world) need(some ...int) {
	for _, on := range some {
		if w.isDown(on) {
			w.note("broker group up", brokerNames[on])
			w.cluster[on].down = false
			w.electIn(on, true)
			w.awaitLeader()
		}
	}
}

// hide keeps consumers from a broker group that producers and the other broker group still reach.
func (w *world) hide(s step) { w.side(s).hidden = true }

func (w *world) reveal(step) {
	for _, b := range w.cluster {
		b.hidden = false
	}
}

// harmLink concerns only the requests between the broker groups. Those on a broken link fail, and on a silent one they
// wait.
func (w *world) harmLink(s step) {
	w.grow(s)
	w.network.setFault(s[1])
}

func (w *world) heal(s step) {
	w.reveal(s)
	w.network.setFault("")
	w.need(w.all()...)
}

func (w *world) electFurther(s step) {
	w.grow(s)
	w.need(further)
	w.electIn(further, s[1] == "other")
}

func (w *world) interruptFurther(s step) {
	w.grow(s)
	w.cluster[further].interrupt(s.number(2), s[1] == "committed")
}
