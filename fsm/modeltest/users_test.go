package modeltest

import (
	"bytes"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/auth"
	"raftmq/transport/auth/guard"
	"raftmq/transport/remoting"
)

// A user learns and causes nothing beyond the permissions. The decisions here are those of transport/auth.

// team is a user who may do everything with some groups and topics. Its groups may consume other topics too, as after a
// permission was taken away.
type team struct {
	name           string
	groups, topics values
}

var teams = []team{{"alice", oneOf("a"), oneOf("b b_c")}, {"bob", oneOf("a_b a_b_c"), oneOf("c")}}

func teamOf(group string) team {
	return teams[slices.IndexFunc(teams, func(t team) bool { return slices.Contains(t.groups, group) })]
}

var clusterKey, _ = auth.NewClusterKey(bytes.Repeat([]byte{7}, auth.KeySize))

// signIn returns a user as a broker group knows it. The home group creates it if that one lacks it.
func (w *world) signIn(b *brokerGroup, t team) *auth.Visitor {
	const secret = "secret key"
	put := command.PermissionsPut{User: t.name}
	for kind, names := range []values{t.groups, t.topics} {
		for _, name := range names {
			put.Permissions = append(put.Permissions, command.Permission{
				Resource: []string{"Group:", "Topic:"}[kind] + name,
				Actions:  []string{"All"},
				Decision: command.DecisionAllow,
			})
		}
	}
	if _, _, exists := b.node.Tables.User(t.name); !exists {
		w.must(home, func(b *brokerGroup) error {
			if _, _, exists := b.node.Tables.User(t.name); exists {
				return nil
			}
			user := command.User{Name: t.name, Secret: clusterKey.Seal(t.name, secret)}
			return b.svc.Commit(ctx, command.UserPut{User: user, Create: true}, put)
		})
		w.awaitCopies()
		w.catchUp()
	}
	access, err := auth.New(auth.Config{Mode: auth.Enforcing, Key: clusterKey, Tables: b.node.Tables})
	b.check(err)
	pass, err := access.SignIn(t.name, secret, producer.Addr())
	b.check(err)
	user, err := access.Visit(pass, producer.Addr())
	b.check(err)
	return user
}

// may reports whether a request with some pairs of fields passes the guard.
func may(user *auth.Visitor, code int32, fields ...string) bool {
	cmd := &remoting.Command{Code: code}
	for pair := range slices.Chunk(fields, 2) {
		cmd.Set(pair[0], pair[1])
	}
	_, err := guard.Forward(user, cmd)
	return err == nil
}

// snoop has each user look at all that the groups have failed, and ask for what would touch the retries of the other.
func (w *world) snoop(step) {
	w.catchUp()
	places := values{record.ScheduleTopic}
	for _, g := range groups {
		places = append(places, record.RetryPrefix+g, record.DLQPrefix+g)
		for _, topic := range topics {
			places = append(places, record.PopRetryTopic(g, topic))
		}
	}
	slices.Sort(places)
	places = slices.Compact(places)
	for _, t := range teams {
		for _, b := range w.cluster {
			user := w.signIn(b, t)
			for _, place := range places {
				w.lookInto(b, t, user, place)
				tamper(b, t, user, place)
			}
		}
	}
}

// lookInto is a search, a look-up by id and a page of the console: all of them ask about each message.
func (w *world) lookInto(b *brokerGroup, t team, user *auth.Visitor, place string) {
	queues := w.queuesIn(b.on, place)
	if place == record.ScheduleTopic {
		queues = []queue{{b.on, place, 0}, {b.on, place, 1}, {b.on, place, 2}}
	}
	for _, q := range queues {
		for _, m := range b.scan(q, 0) {
			i := w.identify(&m)
			failed := slices.ContainsFunc(t.groups, func(g string) bool { return w.accounts[g].of[i].retried })
			if !user.Reads(auth.Place(m.Topic, m.Properties)) {
				w.note("withheld", t.name, i, "in", place)
			} else if !failed && !slices.Contains(t.topics, w.messages[i].topic) {
				violate("leak", "%s reads %v of topic %s in %s", t.name, i, w.messages[i].topic, place)
			}
		}
	}
}

// tamper asks for what concerns all messages of a retry topic in which a group of the other user has a place.
func tamper(b *brokerGroup, t team, user *auth.Visitor, place string) {
	if !slices.ContainsFunc(groups, func(g string) bool {
		return !slices.Contains(t.groups, g) && b.node.Tables.HasOffsets(g, place)
	}) {
		return
	}
	for _, code := range []int32{remoting.RequestDeleteTopicInBroker, remoting.RequestUpdateAndCreateTopic,
		remoting.RequestPopMessage, remoting.RequestQueryConsumeQueue} {
		if may(user, code, "topic", place, "consumerGroup", t.groups[0], remoting.WholeTopicField, "true") {
			violate("trespass", "%s may send %s for %s", t.name, remoting.RequestCodeName(code), place)
		}
	}
}

// forge sends a message to a group's retry or dead letter topic, with the properties of one that was popped. It is
// refused unless it names a topic of its sender. Release 0.3 has stored such messages, so it is stored all the same. It
// must reach no other group.
func (w *world) forge(s step) {
	group, place, first, origin := s[1], record.RetryPrefix+s[1], s[3], s[4]
	if s[2] == "dead" {
		place = record.DLQPrefix + group
	}
	o := w.newObject("x").with(record.PropertyRetryTopic, first).with(record.PropertyDLQOriginTopic, origin).
		with(record.PropertyFirstTopic, origin).with(record.PropertyFirstPopTime, "1").
		with(record.PropertyRealTopic, origin)
	t, b := teamOf(group), w.cluster[home]
	if shares := w.holders(first); len(shares) > 0 {
		b = w.cluster[shares[len(w.messages)%len(shares)]]
	}
	w.need(b.on)
	allowed := may(w.signIn(b, t), remoting.RequestSendMessageV2, "b", place, "i", string(o.properties))
	if allowed != slices.Contains(t.topics, first) {
		violate("forgery", "%s sends a message of %s to %s: allowed is %t", t.name, first, place, allowed)
	}
	if !w.accounts[group].topics[first].reached[b.on] || b.readQueues(place) == 0 {
		return
	}
	i := w.add(message{
		topic: first, tag: "x", on: b.on, at: b.logEnd(), earliest: time.Now(), latest: time.Now(), released: true,
	})
	w.note("forgery", i, "to", place)
	w.show(group, i)
	w.must(b.on, func(b *brokerGroup) error {
		r := request{queue: queue{topic: place}, objects: []object{o}, born: newBornTime(), retries: 1}
		w.ids[identity{r.born, string(o.body)}] = i
		w.sendBack(group, i)
		_, err := b.send(r)
		return err
	})
}
