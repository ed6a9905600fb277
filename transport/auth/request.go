package auth

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"

	"raftmq/commitlog/record"
	"raftmq/fsm/phrase"
)

// Handlers ask about the topics, groups and messages that only they find.

// UserField says for whom a request is carried out, as "ADDRESS NAME". The node that has checked the request sets it,
// for its handlers and for the nodes to which it forwards the request.
const UserField = "raftmqUser"

// Request is a request that has passed the guard. nil stands for the node itself.
type Request interface {
	Name() string
	Get(field string) []byte
}

// requester reads UserField.
func requester(cmd Request) (from netip.Addr, name []byte, ok bool) {
	if cmd == nil {
		return from, nil, false
	}
	address, name, ok := bytes.Cut(cmd.Get(UserField), []byte{' '})
	if ok {
		from, _ = netip.ParseAddr(string(address))
	}
	return from, name, ok
}

// Identity returns the value of UserField for the user of a question.
func (q *Question) Identity() []byte { return fmt.Appendf(nil, "%s %s", q.from, q.user.name) }

// asker returns the question of the user for whom a request is carried out. False: nothing is to be checked, because
// the cluster itself asks, or no user does and that is tolerated.
func (a *Access) asker(cmd Request) (q Question, ok bool) {
	if a.Mode() == Disabled {
		return q, false
	}
	return a.Requester(cmd)
}

// Requester returns a question of the user whom UserField names, with the rights that this node knows.
func (a *Access) Requester(cmd Request) (q Question, ok bool) {
	from, name, ok := requester(cmd)
	if !ok {
		return q, false
	}
	q = a.newQuestion(from)
	if q.user, ok = a.user(name); !ok || q.user.disabled {
		q.user = &user{name: string(name)}
	}
	return q, true
}

// RequesterName returns the user of a request, or "" without access control.
func (a *Access) RequesterName(cmd Request) string {
	q, _ := a.asker(cmd)
	return q.User()
}

// May returns a Refusal or ErrCatchingUp unless the user of a request may do something with a stored message that the
// request names.
func (a *Access) May(cmd Request, do Action, m Message) error {
	q, ok := a.asker(cmd)
	if !ok {
		return nil
	}
	q.Message(m, do)
	if q.Refusal != "" && q.MayBeOutdated(q.User()) {
		return ErrCatchingUp
	}
	return q.aboutMessage(cmd.Name())
}

// aboutMessage is the Refusal of a question about a message, or nil. Only the node's log names the message's topic.
func (q *Question) aboutMessage(request string) error {
	if q.Refusal == "" || !q.access.Refuse(q, request, q.access.Enforces()) {
		return nil
	}
	return &Refusal{fmt.Sprintf(remarkMessage, q.user.name)}
}

const remarkMessage = phrase.AccessDenied + "user %s has no permission for the topic of this message; the node's log " +
	"names the topic"

// shows reports whether a list may have what ask asks for.
func (a *Access) shows(cmd Request, ask func(q *Question)) bool {
	q, ok := a.asker(cmd)
	if !ok || !a.Enforces() {
		return true
	}
	ask(&q)
	return q.Refusal == ""
}

// PublishesAny reports whether a permission lets the user of a request send to some topic.
func (a *Access) PublishesAny(cmd Request) bool {
	q, ok := a.asker(cmd)
	if !ok || !a.Enforces() {
		return true
	}
	if q.Decided() {
		return q.Refusal == ""
	}
	allows := func(name string) bool {
		return !record.OfGroup(name) && q.rule(topic, []byte(name), Pub).verdict == allowed
	}
	for _, list := range []permissions{q.user.own[topic], q.user.fallback[topic]} {
		for name := range list.exact {
			if allows(name) {
				return true
			}
		}
		for _, p := range list.prefixes {
			if allows(p.prefix) {
				return true
			}
		}
	}
	return false
}

// Sees reports whether a list may show a topic to the user who asks for it.
func (a *Access) Sees(cmd Request, topic string) bool {
	return a.shows(cmd, func(q *Question) { q.Topic([]byte(topic), Describe|List) })
}

// Uses reports whether the user of a request may send to a topic or read it.
func (a *Access) Uses(cmd Request, topic []byte) bool {
	return a.shows(cmd, func(q *Question) { q.Topic(topic, Describe) })
}

// Reads reports whether the user of a request may read a topic's messages. Unlike May, it counts no refusal.
func (a *Access) Reads(cmd Request, topic []byte) bool {
	return a.shows(cmd, func(q *Question) { q.Topic(topic, Read) })
}

// SeesGroup reports whether the user of a request may see a group's progress.
func (a *Access) SeesGroup(cmd Request, group string) bool {
	return a.shows(cmd, func(q *Question) { q.Group([]byte(group), DescribeGroup) })
}

// SeesCluster reports whether the user of a request may see the cluster's status.
func (a *Access) SeesCluster(cmd Request) bool {
	return a.shows(cmd, func(q *Question) { q.Cluster(Get) })
}

// ListsGroup reports whether a list of all groups may show one: who may see the cluster sees them all.
func (a *Access) ListsGroup(cmd Request, group string) bool {
	return a.SeesCluster(cmd) || a.shows(cmd, func(q *Question) { q.Group([]byte(group), DescribeGroup|List) })
}

// SeesMessage reports whether the result of a search may have a message.
func (a *Access) SeesMessage(cmd Request, m Message) bool {
	return a.shows(cmd, func(q *Question) { q.Message(m, Read) })
}

type requestKey struct{}

// For returns the context in which a request is carried out, for RequestIn.
func For(ctx context.Context, cmd Request) context.Context {
	return context.WithValue(ctx, requestKey{}, cmd)
}

// RequestIn returns the request of a context, or nil.
func RequestIn(ctx context.Context) Request {
	cmd, _ := ctx.Value(requestKey{}).(Request)
	return cmd
}
