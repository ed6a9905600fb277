package transaction

import (
	"slices"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/arrivals"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

func TestATieredTransactionStaysOpenForTheRetentionOfItsTopic(t *testing.T) {
	for name, c := range map[string]struct {
		tiered, retention string
		hours             int
	}{
		"a longer retention":     {"true", "5h", 5},
		"a shorter retention":    {"true", "1h", 2},
		"without tiered storage": {"false", "5h", 2},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			for _, put := range []command.KVPut{
				{Namespace: metadata.SettingsNamespace, Key: metadata.TieredStorageSetting, Value: c.tiered},
				{Namespace: metadata.AttributesNamespace, Key: "T", Value: "reserve.time=" + c.retention},
			} {
				if err := m.tables.PutKV(put); err != nil {
					t.Fatal(err)
				}
			}
			s := m.service(func(c *setup) { c.MaxAge = 2 * time.Hour })
			m.half(1, "")
			for range c.hours - 1 {
				m.wantAsked("before the limit", m.after(time.Hour, s), 0)
			}
			m.wantAsked("at the limit", m.after(time.Hour, s))
			m.givenUp(1)
		})
	}
}

// tier records that the half messages below an offset are in the bucket. The store can still read them.
func (m *machine) tier(end int64) {
	m.t.Helper()
	cluster, _ := m.tables.Settings()
	trim := command.LogTrim{MinOffset: cluster.SegmentSize, Offload: &command.Offload{
		Kept:    map[string][]command.QueuePart{record.HalfTopic: {{To: end}}},
		Segment: &command.TieredSegment{},
		Terms:   command.Terms{Settings: m.tables.ChangedSettings()},
	}}
	if err := m.tables.Offload(trim, 0, trim.MinOffset+1); err != nil {
		m.t.Fatal(err)
	}
}

// watchedStore notes which half messages are read. Those below fetchingBelow are on their way from the bucket.
type watchedStore struct {
	*store.Store
	fetchingBelow int64
	read          []int64
}

func (w *watchedStore) Get(req *store.GetRequest, res *store.GetResult) {
	w.read = append(w.read, req.Offset)
	if req.Offset >= w.fetchingBelow {
		w.Store.Get(req, res)
		return
	}
	res.Release()
	res.Status, res.Count = store.Fetching, 0
}

func TestAPassLimitsItsFetchesAndStillChecksAllLocalHalfMessages(t *testing.T) {
	const tiered = mostFetches + 1
	m := newMachine(t)
	w := &watchedStore{Store: m.store, fetchingBelow: tiered}
	s := m.service(func(c *setup) { c.Store = w })
	m.half(tiered+2, "")
	m.tier(tiered)
	m.wantAsked("while the bucket is slow", m.after(time.Minute, s), tiered, tiered+1)
	if fetches := len(w.read) - len(m.asked); fetches != mostFetches {
		t.Errorf("the pass has asked the bucket for %d half messages, want %d", fetches, mostFetches)
	}
}

// producers is a Checker whose producers come and go together.
type producers struct {
	*machine
	online bool
}

func (p *producers) CheckTransaction(half record.View, times int) bool {
	return p.online && p.machine.CheckTransaction(half, times)
}

func (p *producers) HasProducer(string, string, time.Time) bool { return p.online }

func TestOnlyLocalHalfMessagesAreReadAgainWhileTheyHaveNoProducer(t *testing.T) {
	m := newMachine(t)
	w, p := &watchedStore{Store: m.store}, &producers{machine: m}
	s := m.service(func(c *setup) { c.Store, c.Checker = w, p })
	m.half(4, "")
	m.tier(2)
	for i, want := range [][]int64{{0, 1, 2, 3}, {2, 3}} {
		w.read = nil
		m.after(time.Minute, s)
		if !slices.Equal(w.read, want) {
			t.Errorf("pass %d has read the half messages %v, want %v", i+1, w.read, want)
		}
	}
	p.online = true
	m.wantAsked("when a producer is back", m.after(time.Minute, s), 0, 1, 2, 3)
}

func TestOnlyHalfMessagesInTheBucketKeepTheirRetentionAfterTieredStorageIsTurnedOff(t *testing.T) {
	m := newMachine(t)
	retention := command.KVPut{Namespace: metadata.AttributesNamespace, Key: "T", Value: "reserve.time=5h"}
	if err := m.tables.PutKV(retention); err != nil {
		t.Fatal(err)
	}
	s := m.service(func(c *setup) { c.MaxAge = 2 * time.Hour })
	m.half(2, "")
	m.tier(1)
	m.wantAsked("at the limit for the disk", m.after(2*time.Hour, s), 0)
	if body := string(m.givenUp(1)[0].Body); body != "1" {
		t.Errorf("half message %s was given up, want 1", body)
	}
}

// orphaned returns a service that has found no producer for its one half message, which is in the bucket.
func orphaned(t *testing.T, change func(*setup)) (*producers, *Service) {
	p := &producers{machine: newMachine(t)}
	s := p.service(change, func(c *setup) { c.Checker = p })
	p.half(1, "")
	p.tier(1)
	p.after(time.Minute, s)
	return p, s
}

func TestATieredOrphanCountsAsUnaskedOnceAnIntervalUntilItsAgeLimit(t *testing.T) {
	p, s := orphaned(t, func(c *setup) { c.MaxAge = 100 * time.Hour })
	p.after(time.Minute, s)
	p.after(time.Second, s)
	if got, want := s.Stats(), (Stats{Unasked: 2, Open: 1}); got != want {
		t.Errorf("the figures are %+v, want %+v", got, want)
	}
	p.after(100*time.Hour-2*time.Minute-time.Second, s)
	if got, want := s.Stats(), (Stats{Unasked: 2, GivenUp: 1}); got != want {
		t.Errorf("at the limit, the figures are %+v, want %+v", got, want)
	}
}

func TestATieredOrphanIsGivenUpAfterItsLastCheck(t *testing.T) {
	p, s := orphaned(t, func(c *setup) { c.MaxCheck = 1 })
	p.online = true
	p.wantAsked("while a producer is online", p.after(time.Minute, s), 0)
	p.online = false
	p.after(time.Hour, s)
	if got := s.Stats().GivenUp; got != 1 {
		t.Errorf("%d transactions are given up, want 1", got)
	}
}

// announcingStore lets a test announce arrivals too.
type announcingStore struct {
	*store.Store
	announce func(topic []byte, queueID int32, next, tagsCode int64)
}

func (a *announcingStore) OnArrival(f func(topic []byte, queueID int32, next, tagsCode int64)) {
	a.announce = f
	a.Store.OnArrival(f)
}

func TestNeitherAFetchNorAnotherTopicMakesAHalfMessageOlder(t *testing.T) {
	m := newMachine(t)
	a := &announcingStore{Store: m.store}
	s := m.service(func(c *setup) { c.Store = a })
	a.announce([]byte("T"), 0, 100, 0)
	a.announce(halfTopic, 0, 100, arrivals.AnyTag)
	m.after(time.Minute, s)
	m.half(1, "")
	m.wantAsked("before the timeout", m.after(5*time.Second, s))
	m.wantAsked("after the timeout", m.after(2*time.Second, s), 0)
}
