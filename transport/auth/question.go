package auth

import (
	"bytes"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/phrase"
	"raftmq/transport/api"
	"raftmq/transport/auth/action"
)

// Question is whether a user may do all that one request needs. Its methods ask for one thing each, and the first one
// that is not permitted sets Refusal.
type Question struct {
	Refusal string

	access *Access
	user   *user // nil if it is not known who has signed
	from   netip.Addr
	// catchingUp is whether the node had yet to catch up when the question began.
	catchingUp bool
}

// newQuestion begins the question of a request. It must be called before the tables are read for that request, because
// the node may catch up between reading them and refusing the request.
func (a *Access) newQuestion(from netip.Addr) Question {
	return Question{access: a, from: from, catchingUp: a.CatchingUp()}
}

// CatchingUp reports whether the tables may still lack changes from before this node's start. a may be nil.
func (a *Access) CatchingUp() bool { return a != nil && a.cfg.CaughtUp != nil && !a.cfg.CaughtUp() }

// MayBeOutdated reports whether the refusal of a request with an access key may be due to changes that this node had
// not applied yet. Such a node cannot know that anything is forbidden (Never-Guess).
func (q *Question) MayBeOutdated(accessKey string) bool {
	return q.catchingUp && q.access.Enforces() && accessKey != "" && accessKey != NodeUser
}

// MayBeRevoked reports whether the user may have lost its key or its permissions by changes that this node had not
// applied yet. A restart takes the tables back to the last snapshot, so those changes can be of any age.
func (q *Question) MayBeRevoked() bool { return q.catchingUp && q.user != nil && !q.user.node }

// User returns the name of the user, or "" if it is not known.
func (q *Question) User() string {
	if q.user == nil {
		return ""
	}
	return q.user.name
}

// ByNode reports whether a node of the cluster asks.
func (q *Question) ByNode() bool { return q.user != nil && q.user.node }

// Replies asks for sending a reply, which is pushed into another client whatever topic it names.
func (q *Question) Replies() { q.Topic([]byte(q.access.cfg.ClusterName+record.ReplySuffix), Pub) }

// toolsGroup is the group of RocketMQ's and RaftMQ's tools (MixAll.TOOLS_CONSUMER_GROUP).
const toolsGroup = "TOOLS_CONSUMER"

var (
	retryPrefix = []byte(record.RetryPrefix)
	dlqPrefix   = []byte(record.DLQPrefix)
)

// ruling is a decision with what it is about.
type ruling struct {
	decision
	kind kind
	name []byte
	do   Action
}

func (q *Question) rule(k kind, name []byte, do Action) ruling {
	return ruling{q.user.decide(k, name, do, q.from), k, name, do}
}

// Topic asks for a topic. To change or delete a retry topic needs the right for all groups that share it.
func (q *Question) Topic(name []byte, do Action) {
	if !q.Decided() {
		q.settle(q.ruleTopic(name, do))
	}
	if do&Read == 0 && do&(Create|Update|Delete) != 0 {
		q.sharers(name, do)
	}
}

// ruleTopic decides about a topic. A permission for all topics does not reach into those that hold the messages of
// others: a retry topic belongs to its group, and so does a dead letter topic unless a permission names it.
func (q *Question) ruleTopic(name []byte, do Action) ruling {
	if bytes.HasPrefix(name, retryPrefix) {
		return q.ruleRetry(name, do)
	}
	r := q.rule(topic, name, do)
	if of, ok := bytes.CutPrefix(name, dlqPrefix); ok {
		if r.byName() || r.verdict == denied || r.verdict == excluded && r.by.fallback {
			return r
		}
		return q.rule(group, of, ofRetry(do))
	}
	switch {
	case shared(name, do):
		if r.verdict != denied || !r.byName() {
			r.verdict = allowed
		}
	case r.verdict == allowed && do&action.Separately == 0 && do&Read != 0 && ofAllTeams(name):
		if !namesInternal(r) && (r.byName() || q.user.restricted) {
			r.verdict = unnamed
		}
	}
	return r
}

// ofRetry is what a group's user needs to do something to its retry topic: consumers send to it.
func ofRetry(do Action) Action {
	if do == Pub {
		return Sub
	}
	return do &^ Pub
}

// shared reports whether every user may do something to a topic: clients send traces, and ask for routes of topics that
// every broker has, to find its leader or to create a topic by a first send.
func shared(name []byte, do Action) bool {
	switch string(name) {
	case record.TraceTopic:
		return do&Pub != 0
	case record.AutoCreateTopic, record.SelfTestTopic:
		return do&action.Separately != 0
	}
	return false
}

// ofAllTeams reports whether a topic is one of the broker's own that hold or describe messages of any topic.
func ofAllTeams(name []byte) bool {
	switch string(name) {
	case record.ScheduleTopic, record.HalfTopic, record.OpHalfTopic, record.CheckMaxTopic, record.TraceTopic,
		record.TimerTopic:
		return true
	}
	return false
}

// namesInternal reports whether the permission that decided was written for the broker's own topic.
func namesInternal(r ruling) bool {
	return r.byName() && (r.by.prefix == string(r.name) || strings.HasPrefix(r.by.prefix, "RMQ_SYS_"))
}

// HoldsCopies reports whether a topic holds messages that were sent to other topics.
func HoldsCopies(name []byte) bool { return record.OfGroup(name) || record.SendForbidden(name) }

// Message says where a stored message belongs.
type Message struct {
	Topic []byte // in which it is stored
	Real  []byte // REAL_TOPIC: for which it waits in one of the broker's topics
	First []byte // RETRY_TOPIC: where a retry or dead letter was sent at first
	// Origin is record.PropertyFirstTopic: where the message was sent at first if First is a topic of a group.
	Origin []byte
	Owner  []byte // the group whose retry it is, if that is known
}

// PlaceOf returns where a stored message belongs.
func PlaceOf(v record.View) Message { return Place(v.Topic(), v.Properties()) }

// Place is PlaceOf for the topic and the properties of a stored message.
func Place(topic, props []byte) Message {
	m := Message{Topic: topic}
	if HoldsCopies(topic) {
		m.Real, _ = record.Property(props, record.PropertyRealTopic)
		m.First, _ = record.Property(props, record.PropertyRetryTopic)
		m.Origin, _ = record.Property(props, record.PropertyFirstTopic)
		m.Owner = record.RetryOwner(topic, props)
	}
	return m
}

// Message asks for a stored message. A copy needs the permission for the topic that it was sent to. A permission that
// names the place of the copy is enough too, unless another one denies that topic by name. The place of a retry is its
// own group, whichever others share its topic.
func (q *Question) Message(m Message, do Action) {
	if q.Decided() {
		return
	}
	ruleCopy := func(name, owner []byte) ruling {
		if len(owner) > 0 {
			return q.rule(group, owner, ofRetry(do))
		}
		return q.ruleTopic(name, do)
	}
	r := ruleCopy(m.Topic, m.Owner)
	named := r.verdict == allowed && r.byName()
	follow := func(next ruling) {
		if !named || next.verdict == denied && next.byName() {
			r, named = next, next.verdict == allowed && next.byName()
		}
	}
	place := m.Topic
	if record.SendForbidden(place) && len(m.Real) > 0 {
		place = m.Real
		follow(ruleCopy(place, record.RetryOwner(place, nil))) // only the retries of a group that pulls wait
	}
	if r.verdict == allowed && record.OfGroup(place) && len(m.First) > 0 {
		follow(q.ruleTopic(m.First, do))
	}
	if r.verdict == allowed && record.OfGroup(m.First) && len(m.Origin) > 0 {
		if bytes.HasPrefix(place, retryPrefix) { // the retry of a dead letter needs all that the dead letter needs
			q.Message(Message{Topic: m.First, First: m.Origin}, do)
			return
		}
		follow(q.ruleTopic(m.Origin, do))
	}
	q.settle(r)
}

// SetsRetention asks for the right to delete a topic if it gets another retention, since that destroys messages too.
func (q *Question) SetsRetention(name string, retention time.Duration) {
	if retention > 0 && retention != q.access.cfg.Tables.Retention(name) {
		q.Topic([]byte(name), Delete)
	}
}

// Group asks for a consumer group.
func (q *Question) Group(name []byte, do Action) {
	if !q.Decided() {
		q.settle(q.rule(group, name, do))
	}
}

// Reader asks for the group under which a client reads. Every user may read under the tools' group, unless a permission
// says otherwise; the topic decides then.
func (q *Question) Reader(name []byte, do Action) {
	if q.Decided() {
		return
	}
	r := q.rule(group, name, do)
	if string(name) != toolsGroup || r.verdict == denied || r.verdict == excluded && (r.byName() || r.by.fallback) {
		q.settle(r)
	}
}

// Cluster asks for the cluster.
func (q *Question) Cluster(do Action) {
	if !q.Decided() {
		q.settle(q.rule(cluster, []byte(q.access.cfg.ClusterName), do))
	}
}

// Administrator asks for what only a Super user may do.
func (q *Question) Administrator() {
	if !q.Decided() {
		q.Refusal = fmt.Sprintf(phrase.AccessDenied+"this needs an administrator, user %s is none", q.user.name)
	}
}

// OnlyNodes asks for what only a node of the cluster may do.
func (q *Question) OnlyNodes() {
	if !q.user.node {
		q.Refusal = fmt.Sprintf(phrase.AccessDenied+"only nodes of the cluster may do this, user %s is none",
			q.user.name)
	}
}

// Decided reports whether asking for more can no longer change the answer.
func (q *Question) Decided() bool { return q.Refusal != "" || q.user.super || q.user.node }

func (q *Question) settle(r ruling) {
	why := "no permission for it"
	switch r.verdict {
	case allowed:
		return
	case denied:
		why = "a permission denies it"
	case unnamed:
		why = "it has messages of all topics, so it needs a permission with its own name"
	}
	q.Refusal = fmt.Sprintf(phrase.AccessDenied+"user %s may not %s %s %s from %s: %s", q.user.name, r.do,
		lower[r.kind], api.Shown(r.name), q.from, why)
}

var lower = [kinds]string{"cluster", "topic", "group"}
