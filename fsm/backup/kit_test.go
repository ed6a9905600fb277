package backup

import (
	"bytes"
	"context"
	"errors"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var errFault = errors.New("the target fails")

// memory is a Target whose objects appear whole or not at all.
type memory struct {
	mu       sync.Mutex
	objects  map[string][]byte
	archived map[string]bool
	written  int64
	// fault decides about each call: whether it has its effect, and what it returns.
	fault func(verb, name string) (effect bool, err error)
	hangs bool
}

func newMemory() *memory {
	return &memory{objects: map[string][]byte{}, archived: map[string]bool{}}
}

func (m *memory) change(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

func (m *memory) call(ctx context.Context, verb, name string, do func()) (err error) {
	effect, hangs := true, false
	m.change(func() {
		if hangs = m.hangs; m.fault != nil {
			effect, err = m.fault(verb, name)
		}
		if effect && !hangs {
			do()
		}
	})
	if hangs {
		<-ctx.Done()
		return ctx.Err()
	}
	return err
}

func (m *memory) Put(ctx context.Context, name string, data []byte) error {
	data = slices.Clone(data)
	return m.call(ctx, "put", name, func() {
		m.objects[name], m.written = data, m.written+int64(len(data))
		delete(m.archived, name)
	})
}

func (m *memory) Get(ctx context.Context, name string, offset, length int64) (data []byte, err error) {
	var there, archived bool
	err = m.call(ctx, "get", name, func() {
		data, there = m.objects[name]
		archived = m.archived[name]
	})
	if err == nil && !there {
		err = os.ErrNotExist
	} else if err == nil && archived {
		err = objects.ErrCold
	}
	size := int64(len(data))
	return slices.Clone(data[min(offset, size):min(offset+length, size)]), err
}

func (m *memory) List(ctx context.Context, dir string) (list []objects.Object, err error) {
	err = m.call(ctx, "list", dir, func() {
		for _, name := range slices.Sorted(maps.Keys(m.objects)) {
			if path.Dir(name) == path.Clean(dir) {
				size := int64(len(m.objects[name]))
				list = append(list, objects.Object{Name: name, Size: size, Cold: m.archived[name]})
			}
		}
	})
	return list, err
}

func (m *memory) Delete(ctx context.Context, name string) error {
	return m.call(ctx, "delete", name, func() { delete(m.objects, name) })
}

func (*memory) Where(name string) string { return "memory:" + name }

// names returns the objects whose names begin with a text.
func (m *memory) names(prefix string) (names []string) {
	m.change(func() { names = slices.Sorted(maps.Keys(m.objects)) })
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
}

// watch makes the target note the names in the calls with a verb. The result returns those since its last call.
func (m *memory) watch(verb, prefix string) func() []string {
	var noted []string
	m.change(func() {
		m.fault = func(called, name string) (bool, error) {
			if called == verb && strings.HasPrefix(name, prefix) {
				noted = append(noted, name)
			}
			return true, nil
		}
	})
	return func() (names []string) {
		m.change(func() { names, noted = noted, nil })
		return names
	}
}

// refuse makes the calls with a verb fail for the names that begin with a text.
func (m *memory) refuse(verb, prefix string) {
	m.change(func() {
		m.fault = func(called, name string) (bool, error) {
			if called == verb && strings.HasPrefix(name, prefix) {
				return false, errFault
			}
			return true, nil
		}
	})
}

// cluster is a Source with random bytes for a log.
type cluster struct {
	mu      sync.Mutex
	id      string
	segment int64
	log     []byte // from offset 0, also what has expired
	min     int64
	index   uint64
	now     time.Time
	agreed  map[int64]uint32
	summed  int64            // bytes that Sum was asked for
	slow    time.Duration    // what a head takes
	clock   func() time.Time // in place of now; may be nil
	salt    byte             // makes the messages of a copy differ
	level   command.Level
	claim   []command.Change
	tiered  func(*metadata.Tables) error // adds the record of tiered storage; may be nil
}

func newCluster() *cluster {
	return &cluster{id: "c1", segment: 4096, index: 1, now: time.Date(2026, 5, 7, 0, 0, 0, 0, time.UTC)}
}

// grow appends so many bytes after some time.
func (c *cluster) grow(after time.Duration, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	more := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(c.index), byte(c.index >> 8), byte(len(c.id)), c.salt}).Read(more)
	c.log, c.index, c.now = append(c.log, more...), c.index+1, c.now.Add(after)
}

func (c *cluster) commit(_ context.Context, claim ...command.Change) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.claim = claim
	c.index++
	return nil
}

func (c *cluster) applied() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.index
}

func (c *cluster) Start(context.Context) (*Moment, error) {
	time.Sleep(c.slow)
	c.mu.Lock()
	defer c.mu.Unlock()
	tables, now := metadata.New(), c.now
	if c.clock != nil {
		now = c.clock().UTC()
	}
	err := tables.PutSettings(command.Settings{BrokerGroupID: c.id, ClusterName: "C", BrokerName: "B",
		SegmentSize: c.segment})
	err = errors.Join(err, tables.RaiseLevel(command.Raise{Level: max(c.level, 2)})) // 2 has the segments' checksums.
	for _, change := range c.claim {
		err = errors.Join(err, tables.PutKV(change.(command.KVPut)))
	}
	for at, sum := range c.agreed {
		err = errors.Join(err, tables.PutSegmentSum(command.SegmentSum{From: at, Sum: sum}, 0, at+c.segment))
	}
	if c.tiered != nil {
		err = errors.Join(err, c.tiered(tables))
	}
	end := int64(len(c.log))
	head, failed := fsm.Save(tables, c.min, store.Position{RaftIndex: c.index, RaftTerm: 1, LogEnd: end})
	if err := errors.Join(err, failed); err != nil {
		return nil, err
	}
	return NewMoment(&Manifest{BrokerGroupID: c.id, ClusterName: "C", BrokerName: "B", SegmentSize: c.segment,
		Time: now, Node: "n1", RaftIndex: c.index, RaftTerm: 1, LogMin: c.min, LogEnd: end}, head)
}

func (c *cluster) Read(_ context.Context, p []byte, offset int64) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if offset < c.min {
		return 0, ErrExpired
	}
	return copy(p, c.log[offset:]), nil
}

func (c *cluster) Sum(_ context.Context, from, to int64) (uint32, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if to > int64(len(c.log)) {
		return 0, ErrExpired
	}
	c.summed += to - from
	return crc32.Checksum(c.log[from:to], castagnoli), nil
}

// write writes a point.
func write(t *testing.T, run *Transfer) *Manifest {
	t.Helper()
	m, err := run.Run(t.Context())
	must(t, err)
	return m
}

// add writes a point and prunes.
func add(t *testing.T, run *Transfer, keep time.Duration) (*Manifest, Pruned) {
	t.Helper()
	m := write(t, run)
	pruned, err := run.Prune(t.Context(), keep)
	must(t, err)
	return m, pruned
}

// read returns the log of a point, as far as it could be read.
func read(ctx context.Context, from objects.Target, c Choice) (*Backup, []byte, error) {
	var log bytes.Buffer
	b, err := Open(ctx, from, c)
	if err == nil {
		err = b.CopyLog(ctx, b.LogMin, b.LogEnd, &log)
	}
	return b, log.Bytes(), err
}

// allWhole checks that each point has its cluster's bytes (Point-Is-Whole), and returns the points.
func allWhole(t *testing.T, from objects.Target, clusters ...*cluster) []Point {
	t.Helper()
	points, err := Points(t.Context(), from)
	must(t, err)
	for _, p := range points {
		c := clusters[slices.IndexFunc(clusters, func(c *cluster) bool { return c.id == p.BrokerGroupID })]
		_, log, err := read(t.Context(), from, Choice{Point: p.Name})
		if err != nil || !bytes.Equal(log, c.log[p.LogMin:p.LogEnd]) {
			t.Fatalf("point %s: %d bytes, %v", p.Name, len(log), err)
		}
	}
	return points
}
