package auth

import (
	"context"
	"fmt"

	"raftmq/transport/remoting"
)

// What handlers ask about the topics, groups and messages that only they find.

// asker returns the question of the user for whom a request is carried out. False: nothing is to be checked, because
// the cluster itself asks, or no user does and that is tolerated.
func (a *Access) asker(cmd *remoting.Command) (q question, ok bool) {
	if a.Mode() == Disabled {
		return q, false
	}
	from, name, ok := requester(cmd)
	if !ok {
		return q, false
	}
	q = question{access: a, from: from}
	if q.user, ok = a.user(name); !ok || q.user.disabled {
		q.user = &user{name: string(name)}
	}
	return q, true
}

// May returns a Refusal unless the user of a request may do something with a stored message that the request names.
func (a *Access) May(cmd *remoting.Command, do Action, m Message) error {
	q, ok := a.asker(cmd)
	if !ok {
		return nil
	}
	q.message(m, do)
	return q.aboutMessage(cmd.Code)
}

// aboutMessage is the Refusal of a question about a message, or nil. Only the node's log names the message's topic.
func (q *question) aboutMessage(code int32) error {
	if q.refusal == "" || !q.access.refuse(q, code) {
		return nil
	}
	return &Refusal{fmt.Sprintf(remarkMessage, q.user.name)}
}

const remarkMessage = "access control: user %s has no permission for the topic of this message; the node's log " +
	"names the topic"

// shows reports whether a list may have what ask asks for.
func (a *Access) shows(cmd *remoting.Command, ask func(q *question)) bool {
	q, ok := a.asker(cmd)
	if !ok || !a.Enforces() {
		return true
	}
	ask(&q)
	return q.refusal == ""
}

// Sees reports whether a list may show a topic to the user who asks for it.
func (a *Access) Sees(cmd *remoting.Command, topic string) bool {
	return a.shows(cmd, func(q *question) { q.topic([]byte(topic), describe|List) })
}

// Reads reports whether the user of a request may read a topic's messages. Unlike May, it counts no refusal.
func (a *Access) Reads(cmd *remoting.Command, topic []byte) bool {
	return a.shows(cmd, func(q *question) { q.topic(topic, Read) })
}

// SeesGroup reports whether the user of a request may see a group's progress.
func (a *Access) SeesGroup(cmd *remoting.Command, group string) bool {
	return a.shows(cmd, func(q *question) { q.group([]byte(group), describeGroup) })
}

// ListsGroup reports whether a list of all groups may show one: who may see the cluster sees them all.
func (a *Access) ListsGroup(cmd *remoting.Command, group string) bool {
	return a.shows(cmd, func(q *question) { q.cluster(Get) }) ||
		a.shows(cmd, func(q *question) { q.group([]byte(group), describeGroup|List) })
}

// SeesMessage reports whether the result of a search may have a message.
func (a *Access) SeesMessage(cmd *remoting.Command, m Message) bool {
	return a.shows(cmd, func(q *question) { q.message(m, Read) })
}

type requestKey struct{}

// For returns the context in which a request is carried out, for RequestIn.
func For(ctx context.Context, cmd *remoting.Command) context.Context {
	return context.WithValue(ctx, requestKey{}, cmd)
}

// RequestIn returns the request of a context. Without one the node itself asks, which an empty request stands for.
func RequestIn(ctx context.Context) *remoting.Command {
	if cmd, ok := ctx.Value(requestKey{}).(*remoting.Command); ok {
		return cmd
	}
	return &remoting.Command{}
}
