package tier

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/fsm/backup"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"

	"github.com/hashicorp/go-hclog"
)

// The model has the real tables, backup, pruning, Verifier and Sweeper. Its log is random bytes, and segment N stands
// for message N of each topic. Each topic has its own objects.
const (
	modelSegment  = 4096
	modelInterval = 10 * time.Second
	modelKeep     = sweepsPerKeep * modelInterval
)

var modelTopics = []string{"A", "B"}

// modelBucket responds at once. Its lists leave out the hidden objects.
type modelBucket struct {
	name            string
	objects, hidden sync.Map
	deleteTime      atomic.Int64 // A deletion in the tier arrives so late, even if its sender has stopped.
}

func (b *modelBucket) Where(name string) string { return path.Join(b.name, name) }

func (b *modelBucket) Put(_ context.Context, name string, data []byte) error {
	b.objects.Store(name, slices.Clone(data))
	return nil
}

func (b *modelBucket) Get(_ context.Context, name string, offset, length int64) ([]byte, error) {
	object, found := b.objects.Load(name)
	if !found {
		return nil, os.ErrNotExist
	}
	data := object.([]byte)
	return data[min(int(offset), len(data)):min(offset+length, int64(len(data)))], nil
}

func (b *modelBucket) List(_ context.Context, dir string) (list []objects.Object, _ error) {
	for name, data := range b.objects.Range {
		if _, hidden := b.hidden.Load(name); !hidden && path.Dir(name.(string)) == path.Clean(dir) {
			list = append(list, objects.Object{Name: name.(string), Size: int64(len(data.([]byte)))})
		}
	}
	return list, nil
}

func (b *modelBucket) Delete(_ context.Context, name string) error {
	if late := b.deleteTime.Load(); late > 0 && path.Dir(name) == objects.TierDir {
		time.AfterFunc(time.Duration(late), func() { b.objects.Delete(name) })
	} else {
		b.objects.Delete(name)
	}
	return nil
}

func (b *modelBucket) has(name string) bool {
	_, found := b.objects.Load(name)
	return found
}

// names returns the objects of some folders in order, also the hidden objects.
func (b *modelBucket) names(dirs ...string) (names []string) {
	for name := range b.objects.Range {
		if slices.Contains(dirs, path.Dir(name.(string))) {
			names = append(names, name.(string))
		}
	}
	slices.Sort(names)
	return names
}

// readOnly is the bucket of a cluster that must not change it.
type readOnly struct {
	objects.Target
	t *testing.T
}

func (b readOnly) Put(ctx context.Context, name string, _ []byte) error { return b.Delete(ctx, name) }

func (b readOnly) Delete(_ context.Context, name string) error {
	b.t.Errorf("a cluster without authority has changed %s", name)
	return nil
}

// site is a cluster. It implements backup.Source and command.Log.
type site struct {
	command.Log // It is nil, because the model appends no messages.

	tables   *metadata.Tables
	skew     atomic.Int64 // of its wall clock
	bucket   objects.Target
	backup   *backup.Continuous
	sweeper  *Sweeper
	stop     func()
	keep     time.Duration // 0 for modelKeep
	cutOff   atomic.Bool
	endpoint string
	// firstTerm is 0 until the site's present processes have had a leader.
	firstTerm, term atomic.Uint64

	mu    sync.Mutex
	log   []byte // from offset 0
	low   int64
	index uint64
}

func (s *site) now() time.Time { return time.Now().Add(time.Duration(s.skew.Load())).UTC() }

func (s *site) Terms() (first, present uint64) { return s.firstTerm.Load(), s.term.Load() }

func (s *site) applied() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.index
}

func (s *site) Start(context.Context) (*backup.Moment, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	settings, _ := s.tables.Settings()
	m := &backup.Manifest{BrokerGroupID: settings.BrokerGroupID, ClusterName: "C", BrokerName: "B", Node: "n1"}
	m.SegmentSize, m.Time, m.RaftIndex, m.RaftTerm = modelSegment, s.now(), s.index, s.term.Load()
	m.LogMin, m.LogEnd = s.Range()
	head, err := fsm.Save(s.tables, s.low, store.Position{RaftIndex: s.index, RaftTerm: m.RaftTerm, LogEnd: m.LogEnd})
	if err != nil {
		return nil, err
	}
	return backup.NewMoment(m, head)
}

func (s *site) Read(_ context.Context, p []byte, offset int64) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return copy(p, s.log[offset:]), nil
}

func (s *site) Sum(_ context.Context, from, to int64) (uint32, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if to > int64(len(s.log)) {
		return 0, backup.ErrExpired
	}
	return checksum(s.log[from:to]), nil
}

func (s *site) Range() (low, end int64) { return s.low, int64(len(s.log)) }

func (s *site) NextOffsets(string) map[int32]int64 {
	return map[int32]int64{0: int64(len(s.log)) / modelSegment}
}

func (s *site) commit(_ context.Context, changes ...command.Change) (failure error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.index++
	for _, change := range changes {
		payload, _ := json.Marshal(change)
		result, err := s.tables.Apply(command.Command{Kind: change.Kind(), Payload: payload}, s)
		failure = errors.Join(failure, err, result.Err)
	}
	return failure
}

// world is production with its bucket, and what the test knows about the objects.
type world struct {
	*testing.T
	*rand.Rand
	bucket     *modelBucket
	production *site
	dataOf     map[string]map[string]string // by index and topic
	neededBy   map[string][]string          // by restore point
}

func withWorld(t *testing.T, seed uint64, test func(w *world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), bucket: &modelBucket{name: "bucket"}}
		w.dataOf, w.neededBy = map[string]map[string]string{}, map[string][]string{}
		w.production = w.lead(w.newSite("c"), w.bucket)
		test(w)
	})
}

func (w *world) newSite(id string) *site {
	s := &site{tables: metadata.New()}
	settings := command.Settings{BrokerGroupID: id, ClusterName: "C", BrokerName: "B", SegmentSize: modelSegment}
	w.must(s.commit(w.Context(), settings, command.Raise{Level: command.LevelTier}))
	w.must(s.commit(w.Context(), s.tables.SettingChanges(metadata.TieredStorageSetting, "true")...))
	for _, topic := range modelTopics {
		w.must(s.commit(w.Context(), command.TopicPut{Topic: messaging.NewTopic(topic, 1)}))
	}
	w.grow(s)
	w.grow(s)
	return s
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// run starts loops, and returns what ends them.
func (w *world) run(loops ...func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(w.Context())
	var running sync.WaitGroup
	for _, loop := range loops {
		running.Go(func() { loop(ctx) })
	}
	w.Cleanup(running.Wait)
	synctest.Wait()
	return func() {
		cancel()
		running.Wait()
	}
}

// lead gives a site a new leader. The three loops seldom wake at the same instant, so a seed repeats its history.
func (w *world) lead(s *site, bucket objects.Target) *site {
	if s.stop != nil {
		s.stop()
	}
	logger := hclog.NewNullLogger()
	term := s.term.Add(1)
	s.firstTerm.CompareAndSwap(0, term)
	bucket = link{bucket, s}
	s.bucket = bucket
	s.backup = backup.NewContinuous(s.backupConfig(bucket, logger))
	verifier := &Verifier{Inspector: NewInspector(bucket, s.tables), Commit: s.commit, Logger: logger}
	verifier.Every = 3*modelInterval + time.Millisecond
	s.sweeper = s.newSweeper(bucket, s.backup, s.commit)
	s.sweeper.Endpoint = s.endpoint
	stopSweeper := w.run(s.sweeper.Run) // Its first round precedes the first restore point.
	stopOthers := w.run(s.backup.Run, verifier.Run)
	s.stop = func() {
		stopSweeper()
		stopOthers()
	}
	return s
}

func (s *site) backupConfig(bucket objects.Target, logger hclog.Logger) backup.Config {
	return backup.Config{
		From:       s,
		Applied:    s.applied,
		To:         bucket,
		Interval:   modelInterval,
		Keep:       cmp.Or(s.keep, modelKeep),
		Commit:     s.commit,
		ClockError: func() time.Duration { return 0 },
		Now:        s.now,
		Logger:     logger,
	}
}

func (s *site) newSweeper(bucket objects.Target, b Backup, commit command.Commit) *Sweeper {
	return &Sweeper{Tables: s.tables, Bucket: bucket, Backup: b, Commit: commit, Raft: s, Logger: hclog.NewNullLogger()}
}

// snapshot copies the data folders of production.
func (w *world) snapshot() *site {
	m, err := w.production.Start(w.Context())
	w.must(err)
	s := &site{tables: m.Saved.Tables, log: slices.Clone(w.production.log), low: m.LogMin, index: m.RaftIndex}
	s.term.Store(m.RaftTerm)
	return s
}

func (w *world) grow(s *site) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for range modelSegment {
		s.log = append(s.log, byte(w.Uint32()))
	}
	s.index++
}

// upload writes the objects of the oldest segment if the Offloader would, and else returns nil. Equal variants give
// equal names.
func (w *world) upload(s *site, variant int) *command.Offload {
	generation, err := s.backup.Generation(w.Context(), s.low+modelSegment)
	if err != nil || CheckNewest(w.Context(), s.bucket, s.tables.Tier()) != nil {
		return nil
	}
	x := &index{segment: command.TieredSegment{From: s.low, Generation: generation}}
	o := &command.Offload{From: s.low, Kept: map[string][]command.QueuePart{}, Segment: &x.segment}
	o.Terms.Settings = s.tables.ChangedSettings()
	offset, names := s.low/modelSegment, map[string]string{}
	for i, topic := range modelTopics {
		data := fmt.Append(nil, topic, i*variant, s.log[s.low:s.low+8]) // The variants share their first object.
		e := extent{length: int64(len(data)), sum: checksum(data)}
		blocks := []blockRef{{object: i, extent: e, first: offset, count: 1}}
		x.objects = append(x.objects, dataObject{e.length, e.sum})
		x.queues = append(x.queues, indexedQueue{queueName: queueName{topic, 0}, end: offset + 1, blocks: blocks})
		o.Kept[topic] = []command.QueuePart{{From: offset, To: offset + 1}}
		names[topic] = x.objectName(i)
		w.must(s.bucket.Put(w.Context(), names[topic], data))
	}
	object, head := appendFrame(newEncoder(), nil, x.encode())
	x.segment.IndexLength, x.segment.IndexSum = uint32(head.length), head.sum
	w.must(s.bucket.Put(w.Context(), IndexName(x.segment), object))
	w.dataOf[IndexName(x.segment)] = names
	return o
}

func (w *world) trim(s *site, o *command.Offload) {
	if o == nil {
		return
	}
	w.grow(s)
	s.mu.Lock()
	defer s.mu.Unlock()
	w.must(s.tables.Offload(command.LogTrim{MinOffset: s.low + modelSegment, Offload: o}, s.low, int64(len(s.log))))
	s.low += modelSegment
}

func (w *world) offload(s *site) {
	w.trim(s, w.upload(s, 0))
	w.pass(modelInterval)
}

// cut lets the tiered messages of a topic expire, except for some of the newest.
func (w *world) cut(s *site, topic string, spared int64) {
	cut := command.Cut{Version: 1, Firsts: []int64{s.low/modelSegment - spared}}
	if former := s.tables.Cuts()[topic]; former != nil {
		cut.Version += former.Version
	}
	w.must(s.commit(w.Context(), command.TopicsCut{Cuts: map[string]command.Cut{topic: cut}}))
}

// backUp is "cluster backup", and returns the object of its restore point.
func (w *world) backUp(newGeneration bool) string {
	transfer := &backup.Transfer{From: w.production, To: w.bucket, Manual: true, NewGeneration: newGeneration}
	m, err := transfer.Run(w.Context())
	w.must(err)
	return m.Snapshot.Name
}

// needed returns the objects that a state needs, without the code under test.
func (w *world) needed(tables *metadata.Tables, low int64) (names []string) {
	rows := map[int64]string{}
	for _, row := range tables.Tier().Segments {
		rows[row.From/modelSegment] = IndexName(row)
	}
	for _, topic := range modelTopics {
		if _, exists := tables.Topic(topic); !exists {
			continue
		}
		for offset := tables.QueueFirst([]byte(topic), 0); offset < low/modelSegment; offset++ {
			names = append(names, w.dataOf[rows[offset]][topic]) // Without a row, no object has that name.
		}
	}
	return slices.AppendSeq(names, maps.Values(rows))
}

func (w *world) wantObjects(who string, names []string) {
	w.Helper()
	for _, name := range names {
		if !w.bucket.has(name) {
			w.Fatalf("%s has lost the object %q", who, name)
		}
	}
}

// wantWhole checks that production and every restore point have all their tiered messages.
func (w *world) wantWhole() {
	w.Helper()
	w.wantObjects("production", w.needed(w.production.tables, w.production.low))
	for _, point := range w.bucket.names(objects.PointDir) {
		if path.Ext(point) == ".forked" {
			continue
		}
		if _, known := w.neededBy[point]; !known {
			b, err := backup.Open(w.Context(), w.bucket, backup.Choice{Point: path.Base(point)})
			w.must(err)
			w.neededBy[point] = w.needed(b.Saved.Tables, b.LogMin)
		}
		w.wantObjects(point, w.neededBy[point])
	}
}
