package transaction

import (
	"bytes"
	"strings"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
)

// firstHalf returns a copy of the first half message.
func (m *machine) firstHalf() record.View {
	var res store.GetResult
	defer res.Release()
	m.store.Get(&store.GetRequest{Topic: halfTopic, MaxMsgs: 1}, &res)
	return bytes.Clone(res.Buffers[0])
}

// padding returns the properties that make the record of a half message or of its copy as large as wanted.
func padding(t *testing.T, size int, ofCopy bool) string {
	const pad = "\x02PAD\x01x"
	m := newMachine(t)
	m.half(1, pad)
	least := m.firstHalf()
	if ofCopy {
		var err error
		if least, err = (&copier{Service: m.service()}).copyOf(least, 0); err != nil {
			t.Fatal(err)
		}
	}
	return pad + strings.Repeat("x", size-len(least))
}

func TestACopierAwaitsItsCopiesAfterEachFullBatch(t *testing.T) {
	const largeCopies = 32
	for batch, props := range map[int]string{batchMessages: "", largeCopies: padding(t, batchBytes/largeCopies, true)} {
		m := newMachine(t)
		m.half(1, props)
		c := copier{Service: m.service(), propose: func(p *command.Proposal) error {
			p.Applied(command.Result{}, nil)
			return nil
		}}
		for added := 1; added <= 2*batch; added++ {
			if err := c.add(t.Context(), m.firstHalf()); err != nil {
				t.Fatal(err)
			}
			if got, want := int(c.Stats().GivenUp), added-added%batch; got != want {
				t.Fatalf("%d of %d copies were awaited, want %d", got, added, want)
			}
		}
	}
}
