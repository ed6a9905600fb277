package age

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"sync"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/workload"
	"raftmq/transport/client"
)

const (
	residentName = "resident"
	// In each round, the resident fills one consume queue file, and sends about the bytes between two snapshots.
	residentMessages, residentBodySize = 100, 8 << 10
)

// resident is an application whose topic, consumer group and connections to the first gateway last for the whole run.
// It has no history, which would grow without end, and remembers only the messages that it still expects.
type resident struct {
	user     client.Options
	sender   workload.Sender
	consumer workload.Consumer

	mu       sync.Mutex
	expected map[string]uint32 // guarded by mu: the checksums of the bodies, by value
}

func startResident(ctx context.Context, c *cluster.Cluster, retention time.Duration) (*resident, error) {
	user, err := c.CreateUser(ctx, residentName, residentName)
	if err != nil {
		return nil, err
	}
	ctx = client.With(ctx, user)
	attribute := fmt.Sprintf("+reserve.time=%.0fs", retention.Seconds())
	if err := workload.CreateTopic(ctx, c.ClientAddrs(), residentName, 1, attribute); err != nil {
		return nil, err
	}
	gateway := c.BrokerAddrs()[:1]
	r := &resident{user: user, expected: map[string]uint32{}}
	r.sender = workload.NewPatientRawSender(gateway, residentName, residentName, 0, 10*time.Second)
	r.consumer = workload.NewRawConsumer(ctx, gateway, 0, residentName, residentName, []int32{0}, r.receive)
	return r, nil
}

func (r *resident) close() {
	r.sender.Close()
	r.consumer.Close()
}

// send sends the messages of a round, each until it is acknowledged.
func (r *resident) send(ctx context.Context, round int) error {
	ctx = client.With(ctx, r.user)
	for i := range residentMessages {
		m := workload.NewMessage(fmt.Sprint(round, "-", i), residentBodySize)
		r.mu.Lock()
		r.expected[m.Value] = crc32.ChecksumIEEE(m.Body)
		r.mu.Unlock()
		if err := persist(ctx, func() error { _, err := r.sender.Send(ctx, m); return err }); err != nil {
			return fmt.Errorf("the resident cannot send: %w", err)
		}
		time.Sleep(10 * time.Millisecond) // The sends last until the round's fault begins.
	}
	return nil
}

func (r *resident) receive(d workload.Delivery) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.expected[d.Value] == d.Sum {
		delete(r.expected, d.Value)
	}
}

// awaitDelivered waits until the consumer has received each message with the body that was sent.
func (r *resident) awaitDelivered(ctx context.Context) error {
	return persist(ctx, func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if len(r.expected) > 0 {
			return fmt.Errorf("the resident lacks the acknowledged messages %v", slices.Sorted(maps.Keys(r.expected)))
		}
		return nil
	})
}
