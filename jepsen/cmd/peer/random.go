package main

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// randomProgram is the life of two groups and two topics whose names collide. Its steps and what its listeners do with
// each message depend only on the seed, so both systems get the same program.
func randomProgram(seed uint64) program {
	return program{
		name: fmt.Sprint("random-", seed),
		run: func(r *run) {
			l := &life{run: r, seed: seed, dice: rand.New(rand.NewPCG(seed, 0)), queues: 2}
			l.setUp()
			for range 6 {
				for range 6 {
					l.sendOne()
				}
				time.Sleep(time.Duration(1+l.dice.IntN(12)) * time.Second)
				l.change(pick(l.dice, l.teams...))
			}
			r.awaitChecks()
		},
	}
}

type life struct {
	*run
	seed         uint64
	dice         *rand.Rand // for the program's own goroutine
	topics       []string
	queues       int
	teams        []*team
	byJava, byGo *producer
	sends        int
}

// team is a group and its consumers, which are all of one kind.
type team struct {
	consumer
	members []*member
}

func pick[T any](dice *rand.Rand, choices ...T) T { return choices[dice.IntN(len(choices))] }

// retrying are the kinds that read retries. A group of lite pull consumers stays one.
var retrying = []kind{javaPush, javaOrderly, javaPop, javaPop, goPush, goPush, goSimple}

// randomLimit is the lowest retry limit. A listener that succeeds in the end fails once, and may vanish.
const randomLimit = 3

func (l *life) setUp() {
	l.topics = pick(l.dice, []string{"b", "c"}, []string{"b_c", "c"}, []string{"b", "b_c"})
	for _, topic := range l.topics {
		l.topic(topic, l.queues)
	}
	l.byJava, l.byGo = l.javaProducer(), l.goProducer(pick(l.dice, anyNode, follower, nginx), l.topics...)
	for _, name := range []string{"a", "a_b"} {
		t := &team{consumer: consumer{
			kind:    pick(l.dice, append(retrying, javaLite)...),
			group:   name,
			tag:     pick(l.dice, "*", "*", "x"),
			topics:  pick(l.dice, l.topics, l.topics[:1], l.topics[1:]),
			retries: randomLimit,
		}}
		l.setLimit(name, randomLimit)
		l.setMode(name, "pop", t.topics...)
		l.teams = append(l.teams, t)
		l.add(t)
	}
}

func (l *life) add(t *team) {
	t.via, t.listen = pick(l.dice, anyNode, anyNode, nginx), l.listener(t.group, t.kind)
	t.members = append(t.members, l.start(t.consumer))
}

func (l *life) listener(group string, k kind) listener {
	return func(d *delivery) answer {
		hash := fnv.New64()
		fmt.Fprint(hash, group, d.name)
		switch fate := rand.New(rand.NewPCG(l.seed, hash.Sum64())).IntN(20); {
		case fate == 0 && k != javaLite:
			return refuse
		case fate <= 4 && d.count == 1:
			return fail
		case fate <= 7:
			time.Sleep(4 * time.Second)
		}
		// What a gRPC producer has committed becomes a half message again that nobody can commit, on both systems.
		if group == "a" && d.topic == l.topics[0] && strings.HasPrefix(d.name, "on") && d.kind != transaction {
			d.sendOn(l.topics[1], l.byJava, l.byGo)
		}
		return succeed
	}
}

func (l *life) sendOne() {
	l.sends++
	m := &message{
		name:  fmt.Sprint(pick(l.dice, "m", "m", "on"), l.sends),
		topic: pick(l.dice, l.topics...),
		tag:   pick(l.dice, "x", "x", "y"),
		key:   pick(l.dice, "k0", "k1"),
		kind: pick(l.dice, plain, plain, plain, large, batch, level, fifo, fifo, timer, recalled, transaction,
			transaction),
	}
	p := pick(l.dice, l.byJava, l.byGo)
	switch m.kind {
	case transaction:
		if m.end = pick(l.dice, commit, rollback, open); m.end == open {
			m.checked = pick(l.dice, commit, commit, rollback)
		}
	case level:
		p = l.byJava
	case batch:
		second := *m
		second.name += "b"
		l.byJava.send(m, &second)
		return
	}
	p.send(m)
}

// change is one thing that happens to a group.
func (l *life) change(t *team) {
	end := pick(l.dice, func(m *member) { m.stop() }, func(m *member) { m.vanish() })
	switch choice := l.dice.IntN(8); {
	case choice == 0:
		l.queues++
		l.setQueues(pick(l.dice, l.topics...), l.queues)
	case choice == 1:
		l.setLimit(t.group, randomLimit+l.dice.IntN(2))
	case choice == 2 || choice == 3 && t.kind == javaPop:
		l.setMode(t.group, pick(l.dice, "pull", "pull", "pop"), t.topics...)
	case choice == 3:
		l.add(t)
	case choice == 4 || t.kind == javaLite: // a new process takes over
		l.add(t)
		end(t.members[0])
		t.members = slices.Delete(t.members, 0, 1)
	default: // all go, and another kind comes
		for _, m := range t.members {
			end(m)
		}
		t.members, t.kind = nil, pick(l.dice, retrying...)
		l.sendOne()
		l.add(t)
	}
}
