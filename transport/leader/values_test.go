package leader

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/raftnode"
	"raftmq/transport"
	"raftmq/transport/remoting"
)

// valuesKit runs requests written as "a=1" (one-way) and "a?", and records where each one arrives.
type valuesKit struct {
	t       *testing.T
	raft    fakeRaft
	router  *Router
	values  *Values
	answers chan struct{} // each lets the leader answer one request that sets a value

	mu     sync.Mutex
	events []string
}

func testValues(t *testing.T, state raftnode.State, test func(k *valuesKit)) {
	synctest.Test(t, func(t *testing.T) {
		k := &valuesKit{t: t, answers: make(chan struct{})}
		k.raft.become(state)
		k.router = New(Config{Raft: &k.raft, Invoke: k.invoke})
		k.values = k.router.Values(func(cmd *remoting.Command) string { return string(cmd.Body[:1]) })
		test(k)
		k.router.Stop()
		k.router.Wait()
		if n := k.values.active.Load(); n != 0 || len(k.values.newest) != 0 {
			t.Errorf("%d updates are left: %v", n, k.values.newest)
		}
	})
}

func (k *valuesKit) invoke(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	k.record("forwarded " + string(cmd.Body))
	if cmd.Body[1] == '=' {
		select {
		case <-k.answers:
		case <-ctx.Done():
		}
	}
	return &remoting.Command{}, ctx.Err()
}

func (k *valuesKit) record(event string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.events = append(k.events, event)
}

func (k *valuesKit) send(requests ...string) {
	for _, text := range requests {
		wrap := k.values.Get
		if text[1] == '=' {
			wrap = k.values.Set
		}
		handle := wrap(func(transport.Responder) { k.record("failed " + text) },
			func(_ transport.Responder, cmd *remoting.Command) { k.record("served " + string(cmd.Body)) })
		cmd := &remoting.Command{Body: []byte(text)}
		handle(transport.Responder{OneWay: true}, cmd) // without a connection
		clear(cmd.Body)                                // as the connection's reader reuses it
		synctest.Wait()
	}
}

func (k *valuesKit) want(events string) {
	k.t.Helper()
	synctest.Wait()
	k.mu.Lock()
	defer k.mu.Unlock()
	if got := strings.Join(k.events, ", "); got != events {
		k.t.Errorf("got %q, want %q", got, events)
	}
	k.events = nil
}

func TestValuesAreForwardedInOrder(t *testing.T) {
	testValues(t, follows, func(k *valuesKit) {
		k.send("a=1", "a=2", "a=3", "a?", "b?")
		k.want("forwarded a=1, forwarded b?")
		k.answers <- struct{}{}
		k.want("forwarded a=3")
		k.answers <- struct{}{}
		k.want("forwarded a?")
	})
}

func TestValuesKeepTheirOrderWhenThisNodeIsElected(t *testing.T) {
	testValues(t, election, func(k *valuesKit) {
		k.send("a=1")
		k.raft.become(leads)
		k.send("a=2", "a?", "b=1", "b?")
		k.want("served b=1, served b?")
		k.router.StateChanged()
		k.want("served a=1, served a=2, served a?")
	})
}

func TestValuesDoNotWaitForAFormerLeader(t *testing.T) {
	testValues(t, follows, func(k *valuesKit) {
		k.send("a=1", "a?")
		k.want("forwarded a=1")
		k.raft.become(leads)
		k.router.StateChanged()
		k.want("served a=1, served a?")
	})
}

// TestValuesKeepTheirDeadlines: the time that a request waits for others counts towards Patience.
func TestValuesKeepTheirDeadlines(t *testing.T) {
	testValues(t, election, func(k *valuesKit) {
		const step = Patience / 4
		for _, text := range []string{"a=1", "a=2", "a?", "a=3"} {
			k.send(text)
			time.Sleep(step)
		}
		for _, events := range []string{"failed a=1", "", "failed a?", "failed a=3"} {
			k.want(events)
			time.Sleep(step)
		}
	})
}

func TestValuesEndWithStop(t *testing.T) {
	testValues(t, election, func(k *valuesKit) {
		k.send("a=1", "a=2", "a?")
		k.router.Stop()
		k.want("failed a=1, failed a=2, failed a?")
		k.send("a=3", "a?")
		k.want("failed a?")
	})
}
