package timer

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"raftmq/commitlog/faultfile"
	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
)

// model knows which messages must still come.
type model struct {
	*machine
	rand    *rand.Rand
	nodes   []*Service // the first one leads
	waiting map[string]timed
	sent    []timed
}

var topics = []string{"T", "U"}

var seedCount = flag.Uint64("seeds", 2, "how many random histories to try")

func (m *model) sendSome() {
	n := 1 + m.rand.IntN(20)
	if m.rand.IntN(20) == 0 {
		n = m.rand.IntN(chunkSize / 2)
	}
	span := []int64{1, 50, 3000, 100_000}[m.rand.IntN(4)]
	first := len(m.sent)
	for range n {
		// Some are due when they are stored, as when a send was slow.
		x := timed{topics[m.rand.IntN(2)], fmt.Sprint(len(m.sent)), m.clock.Load() - 2 + m.rand.Int64N(span), false}
		m.sent, m.waiting[x.key] = append(m.sent, x), x
	}
	m.send(m.sent[first:]...)
}

func (m *model) recallSome() {
	m.applyLate()
	m.check()
	var recalls []timed
	for range min(len(m.sent), 1+len(m.sent)/50) {
		if x, ok := m.waiting[m.sent[m.rand.IntN(len(m.sent))].key]; ok && x.due > m.clock.Load() {
			delete(m.waiting, x.key)
			x.recall = true
			recalls = append(recalls, x)
		}
	}
	m.send(recalls...)
}

func (m *model) deleteTopic() {
	m.table(command.KindTopicPut, command.TopicPut{Topic: command.TopicConfig{TopicName: "U"}})
	m.table(command.KindTopicDelete, command.TopicDelete{Topic: "U"})
	m.check()
	for key, x := range m.waiting {
		if x.topic == "U" {
			delete(m.waiting, key)
		}
	}
}

// check compares what was delivered with what was waiting.
func (m *model) check() {
	for _, topic := range topics {
		for _, msg := range m.arrived(topic) {
			x, ok := m.waiting[string(msg.Body)]
			at, _ := record.Property(msg.Properties, record.PropertyTimerDequeued)
			if !ok || x.topic != topic || string(at) < fmt.Sprint(x.due) {
				m.t.Fatalf("message %s came to %s at %s; waiting: %v, %+v", msg.Body, topic, at, ok, x)
			}
			delete(m.waiting, x.key)
		}
	}
}

// settle delivers without faults. Nothing that is due may be left, and the list must show the rest.
func (m *model) settle() {
	former := m.fault
	m.fault = func() fault { return none }
	m.applyLate()
	m.drain(m.nodes[0])
	m.fault = former
	m.check()
	listed := 0
	if err := m.nodes[0].Each(m.t.Context(), func(due int64, v record.View) bool {
		if x := m.waiting[string(v.Body())]; x.due != due || due <= m.clock.Load() {
			m.t.Fatalf("message %s is listed for %d; waiting: %+v", v.Body(), due, x)
		}
		listed++
		return true
	}); err != nil || listed != len(m.waiting) {
		m.t.Fatalf("%d messages are listed and %d wait: %v", listed, len(m.waiting), err)
	}
}

func (m *model) act() {
	switch n := m.rand.IntN(100); {
	case n < 25:
		m.sendSome()
	case n < 33:
		m.recallSome()
	case n < 50:
		m.clock.Add(m.rand.Int64N(1500))
	case n < 52:
		m.clock.Add(-m.rand.Int64N(5000))
	case n < 76:
		_, _ = m.nodes[0].step(m.t.Context())
	case n < 84:
		m.nodes[m.rand.IntN(len(m.nodes))].follow(m.t.Context())
	case n < 90:
		i := m.rand.IntN(len(m.nodes))
		m.nodes[0], m.nodes[i] = m.nodes[i], m.nodes[0]
	case n < 92:
		m.nodes[m.rand.IntN(len(m.nodes))] = m.service()
	case n < 96:
		m.check()
		m.full.Store(m.rand.IntN(2) == 0)
		m.room.Store(m.rand.Int64N(4 * segment))
		_ = m.trim(m.nodes[0])
		m.full.Store(false)
	case n < 97:
		m.deleteTopic()
	default:
		m.settle()
	}
}

func newModel(t *testing.T, seed uint64, change ...func(*store.Config)) *model {
	m := &model{machine: newMachine(t, change...), rand: rand.New(rand.NewPCG(seed, 0)), waiting: map[string]timed{}}
	m.nodes = []*Service{m.service(), m.service(), m.service()}
	m.fault = func() fault { return fault(max(0, m.rand.IntN(10)-6)) }
	return m
}

// Leaders change, commands are lost or applied late, clocks go back, segments and topics are deleted.
func TestEachMessageComesOnceAndNeverEarly(t *testing.T) {
	testkit.TooSlowForRace(t)
	for seed := range max(*seedCount/uint64(testkit.Stride(2)), 1) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := newModel(t, seed)
			for range 300 {
				m.act()
			}
			m.clock.Add(1e6)
			m.settle()
			if len(m.waiting) > 0 {
				t.Fatalf("%d of %d messages did not come", len(m.waiting), len(m.sent))
			}
		})
	}
}

// A power cut takes any unsynced pages of the log and of the consume queues. The Raft log has all entries.
func TestTimersSurvivePowerCuts(t *testing.T) {
	testkit.TooSlowForRace(t)
	disk := faultfile.New()
	m := newModel(t, 1, func(c *store.Config) { c.FS, c.OnFatal = disk, func(error) {} })
	for cut := range 6 {
		for range 5 {
			m.sendSome()
			m.recallSome()
			m.clock.Add(700)
			_, _ = m.nodes[0].step(t.Context())
		}
		if cut%2 == 1 {
			if err := m.store.FlushAll(); err != nil {
				t.Fatal(err)
			}
			m.sendSome()
		}
		disk.CutAt(disk.Ops())
		_ = m.store.Close()
		disk = disk.Crash(faultfile.LoseSome, m.rand)
		m.config.FS = disk
		m.open()
		m.nodes = []*Service{m.service()}
	}
	m.clock.Add(1e6)
	m.settle()
	if len(m.waiting) > 0 {
		t.Fatalf("%d of %d messages did not come", len(m.waiting), len(m.sent))
	}
}
