package tier

import (
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/transaction"
)

// countedSource counts its reads.
type countedSource struct {
	*Source
	reads atomic.Int64
}

func (c *countedSource) Get(req *store.GetRequest, res *store.GetResult) {
	c.reads.Add(1)
	c.Source.Get(req, res)
}

// absentProducer can be asked only once it has returned.
type absentProducer struct{ returned, asked atomic.Bool }

func (p *absentProducer) HasProducer(_, topic string, _ time.Time) bool {
	return topic == "T" && p.returned.Load()
}

func (p *absentProducer) CheckTransaction(record.View, int) bool {
	p.asked.Store(p.returned.Load())
	return p.asked.Load()
}

func TestAnAbandonedTransactionIsReadOnlyForACheckOrItsEnd(t *testing.T) {
	for name, returns := range map[string]bool{"the producer returns": true, "it is given up": false} {
		t.Run(name, func(t *testing.T) {
			withNode(t, 1<<20, func(t *testing.T, n *node) {
				n.topic("T", 1, "")
				n.storeRaw(record.HalfTopic, forQueueT)
				n.crowdOut()
				source, producer := &countedSource{Source: n.source}, new(absentProducer)
				cfg := transaction.Config{Store: source, Tables: n.Tables, Proposer: n.svc, Checker: producer}
				limits := transaction.Limits{Timeout: time.Minute, Interval: time.Minute, MaxCheck: 5}
				limits.MaxAge = 20 * time.Minute
				cfg.Current = func() transaction.Limits { return limits }
				service := transaction.New(cfg)
				n.runLoop(service.Run)
				time.Sleep(3 * time.Minute)
				before := source.reads.Load()
				time.Sleep(5 * time.Minute)
				if after := source.reads.Load(); before == 0 || after != before {
					t.Errorf("the reads have gone from %d to %d without a producer", before, after)
				}
				producer.returned.Store(returns)
				time.Sleep(2 * time.Minute)
				if asked := producer.asked.Load(); asked != returns {
					t.Errorf("asked is %t, want %t", asked, returns)
				}
				time.Sleep(limits.MaxAge)
				if count := service.Stats().GivenUp; count != 1 {
					t.Errorf("%d transactions were given up", count)
				}
			})
		})
	}
}

func TestATransactionInTheBucketStaysOpenWhenTieredStorageIsTurnedOff(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, "reserve.time=2h")
		n.storeRaw(record.HalfTopic, forQueueT)
		n.crowdOut()
		cfg := transaction.Config{Store: n.source, Tables: n.Tables, Proposer: n.svc, Checker: new(absentProducer)}
		cfg.Current = func() transaction.Limits {
			return transaction.Limits{Timeout: time.Minute, Interval: time.Minute, MaxCheck: 5, MaxAge: time.Hour}
		}
		service := transaction.New(cfg)
		n.runLoop(service.Run)
		n.setTiered("false")
		time.Sleep(90 * time.Minute)
		if count := service.Stats().GivenUp; count != 0 {
			t.Fatalf("%d transactions were given up before the retention of their topic", count)
		}
		time.Sleep(40 * time.Minute)
		if count := service.Stats().GivenUp; count != 1 {
			t.Errorf("%d transactions were given up after the retention of their topic, want 1", count)
		}
	})
}
