package age

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"raftmq/commitlog/record"
	"raftmq/jepsen/workload"
	"raftmq/transport/client"
)

const (
	archiveMessages = 10
	deletedArchives = "deleted topics with tiered messages"
)

// archive is a topic with keep-unread and without consumers. It is read and deleted when only the bucket has its
// messages, and an archive with a new name follows.
type archive struct {
	topic  string
	logEnd int64 // after its last message
}

// useTier reads tiered messages at the oldest node, which must be the leader.
func (r *run) useTier(ctx context.Context, round int) error {
	if _, err := r.replay(ctx, residentName); err != nil {
		return err
	}
	status, err := r.oldest.Status(ctx)
	if err != nil || status.LogMin < r.archive.logEnd {
		return err
	}
	if err := r.finishArchive(ctx); err != nil {
		return err
	}
	return r.beginArchive(ctx, fmt.Sprintf("%s-archive-%05d", residentName, round))
}

func (r *run) beginArchive(ctx context.Context, topic string) error {
	asResident := client.With(ctx, r.resident.user)
	err := workload.CreateTopic(asResident, r.cluster.ClientAddrs(), topic, 1, "+"+record.KeepUnreadAttribute+"=true")
	if err != nil {
		return err
	}
	sender := workload.NewPatientRawSender(r.cluster.BrokerAddrs()[:1], topic, topic, 0, 10*time.Second)
	defer sender.Close()
	for i := range archiveMessages {
		m := workload.NewMessage(fmt.Sprint(topic, "-", i), residentBodySize)
		if err := persist(ctx, func() error { _, err := sender.Send(asResident, m); return err }); err != nil {
			return fmt.Errorf("send to %s: %w", topic, err)
		}
	}
	status, err := r.oldest.Status(ctx)
	r.archive = archive{topic, status.LogMax}
	return err
}

func (r *run) finishArchive(ctx context.Context) error {
	topic := r.archive.topic
	if topic == "" {
		r.report.count(deletedArchives, 0) // The run fails if the count stays 0.
		return nil
	}
	count, err := r.replay(ctx, topic)
	if err != nil {
		return err
	}
	if count != archiveMessages {
		return fmt.Errorf("the bucket has %d of the %d messages of %s", count, archiveMessages, topic)
	}
	r.report.count(deletedArchives, 1)
	return r.command(ctx, "topic", "delete", topic)
}

// replay reads all retained messages of a topic, checks their bodies, and returns the number of different messages.
func (r *run) replay(ctx context.Context, topic string) (int, error) {
	c, err := r.oldest.Dial(ctx)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	var damage error
	values := map[string]bool{}
	_, err = workload.ReadQueue(ctx, c, "jepsen-drain", topic, 0, func(d workload.Delivery) {
		values[d.Value] = true
		if d.Sum != crc32.ChecksumIEEE(workload.NewMessage(d.Value, residentBodySize).Body) {
			damage = fmt.Errorf("offset %d of %s has a body that nobody has sent", d.Offset, topic)
		}
	})
	return len(values), errors.Join(err, damage)
}
