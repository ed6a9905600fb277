package tier

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/objects"

	"github.com/hashicorp/go-hclog"
)

var queueU = queueName{"U", 0}

// archive is a history whose segments go straight to the bucket, past its empty log. It runs in simulated time.
type archive struct {
	history
	t       *testing.T
	watched *watchedBucket
	log     *logLines
	// segments counts the segments that have moved, and sent has their records.
	segments int64
	sent     map[queueName][]record.View
}

func withArchive(t *testing.T, test func(a *archive)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := &archive{history: newHistory(t, segmentSize), t: t, log: &logLines{}, sent: map[queueName][]record.View{}}
		a.watched = &watchedBucket{Target: a.bucket}
		test(a)
	})
}

func (a *archive) generation() string {
	settings, _ := a.Tables.Settings()
	return settings.BrokerGroupID
}

// move offloads the next segment, which has one message for each element. A message's store time equals its physical
// offset, and its size grows with its queue offset.
func (a *archive) move(queues ...queueName) command.TieredSegment {
	from := a.segments * segmentSize
	a.segments++
	var log []byte
	for _, q := range queues {
		a.must(a.Tables.PutTopic(command.TopicPut{Topic: messaging.NewTopic(q.topic, 16)}))
		m := record.Message{Topic: []byte(q.topic), QueueID: q.id, BornHost: anyHost, StoreHost: anyHost}
		m.QueueOffset, m.PhyOffset = int64(len(a.sent[q])), from+int64(len(log))
		m.StoreTimestamp, m.Body = m.PhyOffset, make([]byte, 10*m.QueueOffset)
		v := record.Append(nil, &m)
		a.sent[q], log = append(a.sent[q], v), append(log, v...)
	}
	w := a.writerAt(from)
	a.writeWindow(w, log)
	o := w.offload()
	a.must(w.writeIndex(a.t.Context(), o))
	a.record(o)
	return *o.Segment
}

func (a *archive) writerAt(from int64) *writer {
	w := newWriter(a.offloader(a.bucket), from, command.Terms{Settings: a.Tables.ChangedSettings()})
	w.index.segment.Generation = a.generation()
	return w
}

func (a *archive) writeWindow(w *writer, records []byte) {
	a.t.Helper()
	_, _, err := w.addRecords(a.t.Context(), records)
	a.must(errors.Join(err, w.writeWindow(a.t.Context()), w.upload.Wait()))
}

// archivedLog is the log of an archive, as commands see it.
type archivedLog struct {
	command.Log
	a *archive
}

func (l archivedLog) Range() (low, end int64) {
	return l.a.segments * segmentSize, l.a.segments * segmentSize
}

func (l archivedLog) NextOffsets(topic string) map[int32]int64 {
	next := map[int32]int64{}
	for q, sent := range l.a.sent {
		if q.topic == topic {
			next[q.id] = int64(len(sent))
		}
	}
	return next
}

func (a *archive) commit(_ context.Context, changes ...command.Change) (failure error) {
	for _, change := range changes {
		payload, _ := json.Marshal(change)
		result, err := a.Tables.Apply(command.Command{Kind: change.Kind(), Payload: payload}, archivedLog{a: a})
		failure = errors.Join(failure, err, result.Err)
	}
	return failure
}

func (a *archive) change(changes ...command.Change) {
	a.t.Helper()
	a.must(a.commit(a.t.Context(), changes...))
}

// cut lets the messages of a topic expire below an offset for each queue.
func (a *archive) cut(topic string, firsts ...int64) {
	a.t.Helper()
	cut := command.Cut{Version: 1, Firsts: firsts}
	if former := a.Tables.Cuts()[topic]; former != nil {
		cut.Version += former.Version
	}
	a.change(command.TopicsCut{Cuts: map[string]command.Cut{topic: cut}})
}

// giveUp makes a hole in queue 0 of topic T, and drops the rows at some physical offsets.
func (a *archive) giveUp(from, to int64, rows ...int64) {
	a.t.Helper()
	holes := command.TopicHoles{Queues: map[int32]command.Stretches{0: {{From: from, To: to}}}}
	a.change(command.TierDrop{Segments: rows, Holes: map[string]command.TopicHoles{"T": holes}})
}

// dataName returns the name of the first data object of a segment.
func (a *archive) dataName(row command.TieredSegment) string {
	c, _, err := NewInspector(a.bucket, a.Tables).open(a.t.Context(), row)
	a.must(err)
	return c.objectName(0)
}

func (a *archive) remove(names ...string) {
	for _, name := range names {
		a.must(a.bucket.Delete(a.t.Context(), name))
	}
}

// source returns a Source with an empty cache, which reads from the watched bucket.
func (a *archive) source(cacheBytes int64) *Source {
	s := NewSource(SourceConfig{
		Store:      a.Store,
		Tables:     a.Tables,
		Bucket:     a.watched,
		CacheBytes: cacheBytes,
		Logger:     a.log.logger(),
	})
	a.t.Cleanup(s.Stop)
	return s
}

// wantReads checks in any order what was read from the watched bucket since the previous call.
func (a *archive) wantReads(want ...string) {
	a.t.Helper()
	got := a.watched.reads.take()
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		a.t.Errorf("the reads are %q, want %q", got, want)
	}
}

// settle lets all fetches end that can succeed.
func settle() {
	time.Sleep(longestPause + time.Second)
	synctest.Wait()
}

// getOne asks once for one message of queue 0 of topic T, and then lets the fetches end.
func getOne(s *Source, offset int64) store.GetStatus {
	var got store.GetResult
	s.Get(&store.GetRequest{Topic: []byte("T"), Offset: offset, MaxMsgs: 1}, &got)
	settle()
	return got.Status
}

// notes is a list of texts that is safe for concurrent use.
type notes struct {
	mu   sync.Mutex
	list []string
}

func (n *notes) add(text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.list = append(n.list, text)
}

// take returns what was added since the previous call.
func (n *notes) take() (list []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	list, n.list = n.list, nil
	return list
}

// arrivalsAt notes the arrivals of a source, as in "T/0 below 3".
func arrivalsAt(s *Source) *notes {
	arrived := &notes{}
	s.OnArrival(func(topic []byte, queueID int32, next, _ int64) {
		arrived.add(fmt.Sprintf("%s/%d below %d", topic, queueID, next))
	})
	return arrived
}

type logLines struct{ notes }

func (l *logLines) Write(line []byte) (int, error) {
	l.add(string(bytes.TrimSpace(line)))
	return len(line), nil
}

func (l *logLines) logger() hclog.Logger { return hclog.New(&hclog.LoggerOptions{Output: l}) }

// wantLog checks that one line was logged for each text since the previous call.
func (a *archive) wantLog(texts ...string) {
	a.t.Helper()
	if got := a.log.take(); !slices.EqualFunc(got, texts, strings.Contains) {
		a.t.Errorf("the log has %q, want %q", got, texts)
	}
}

// watchedBucket notes its requests. It names a read by the kind of the frame and the number of the segment, as in
// "index 3", "page 3" and "data 3".
type watchedBucket struct {
	objects.Target
	reads, lists, puts notes
	// archived is the name of an object in a cold storage class.
	archived string
}

func (b *watchedBucket) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	o, number, _ := parseName(name)
	kind := "index"
	if number > 0 {
		kind = "data"
	} else if offset > 0 {
		kind = "page"
	}
	b.reads.add(fmt.Sprint(kind, " ", o.segment/segmentSize))
	if name == b.archived {
		return nil, objects.ErrCold
	}
	return b.Target.Get(ctx, name, offset, length)
}

func (b *watchedBucket) List(ctx context.Context, dir string) ([]objects.Object, error) {
	b.lists.add(dir)
	list, err := b.Target.List(ctx, dir)
	for i := range list {
		list[i].Cold = list[i].Name == b.archived
	}
	return list, err
}

func (b *watchedBucket) Put(ctx context.Context, name string, data []byte) error {
	b.puts.add(name)
	return b.Target.Put(ctx, name, data)
}
