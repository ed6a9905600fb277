package transaction

import (
	"time"

	"raftmq/commitlog/record"
)

// orphan describes a half message for which no producer was online. Without it, each interval would download all
// abandoned half messages from the bucket again, and those downloads would starve the checks of later half messages.
type orphan struct {
	group, topic string
	stored       time.Time
}

func orphanOf(v record.View) *orphan {
	group, _ := record.Property(v.Properties(), record.PropertyProducerGroup)
	return &orphan{group: string(group), topic: topicOf(v), stored: time.UnixMilli(v.StoreTimestamp())}
}

// topicOf returns the topic to which a half message was sent.
func topicOf(v record.View) string {
	topic, _, _ := record.RealQueue(v.Properties())
	return string(topic)
}

// staysOrphaned reports whether a half message can be neither checked nor given up, so that it need not be read.
func (p *pass) staysOrphaned(half int64, o *orphan) bool {
	return o != nil && p.age(half, o.stored) < p.maxAge(half, o.topic) &&
		p.cfg.Tables.HalfChecks(half) < p.limits.MaxCheck && !p.cfg.Checker.HasProducer(o.group, o.topic, o.stored)
}
