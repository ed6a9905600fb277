package broker

import (
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging/stats"
)

const expiryScan = 10 // seconds

// housekeep expires members and samples counters, once a second; it ends with the broker.
func (b *Broker) housekeep() {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	b.sample(0)
	var misuse misuse
	var revoked revocations
	for turns := 1; ; turns++ {
		select {
		case <-tick.C:
			b.sample(turns)
			b.makeTraceTopic()
			revoked.look(b)
			if turns%reachReport == 0 {
				b.reach.report()
			}
			if turns%expiryScan == 0 {
				b.cfg.Groups.Expire()
				misuse.look(b)
				b.expireLocks()
			}
		case <-b.ctx.Done():
			return
		}
	}
}

// sample is called once a second, with the number of calls before it.
func (b *Broker) sample(calls int) {
	b.counting.Sample(b.cfg.Now(), calls, stats.Totals{
		Put:   int64(b.cfg.Store.Stats().PutMessages),
		Found: int64(b.counters.pullFound.Load()),
		Miss:  int64(b.counters.pullMiss.Load()),
		Given: int64(b.counters.pulledMessages.Load()),
	})
	if calls > 0 && calls%60 == 0 {
		b.minute()
	}
}

func (b *Broker) minute() {
	if line := b.counting.Minute(); line != nil {
		b.logger.Info("traffic of the last minute", line...)
	}
}

// makeTraceTopic proposes the topic of message traces if it is wanted and missing. Before the
// cluster has settings no topic can be made.
func (b *Broker) makeTraceTopic() {
	if !b.cfg.TraceTopicEnable || !b.leader.Authoritative() {
		return
	}
	if _, ok := b.cfg.Tables.Settings(); !ok {
		return
	}
	if f := b.topics.require(rwTopic(record.TraceTopic, 1)); f != nil {
		b.logger.Debug("could not create the trace topic, retrying", "reason", f.Remark)
	}
}
