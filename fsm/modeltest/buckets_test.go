package modeltest

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	continuous "raftmq/fsm/backup"
	"raftmq/fsm/objects"

	"github.com/hashicorp/go-hclog"
)

const (
	backupInterval = 250 * time.Millisecond
	// listEvery is how often a leader with that interval lists its bucket.
	listEvery = 60 * backupInterval
)

// bucketValues are the seconds to keep, what the lists lack, and when the leader lists next.
var bucketValues = []values{oneOf("600 2 8"), oneOf("nothing older-points points log half"), oneOf("elect wait")}

// bucket is the place of a broker group's continuous backup. It is a objects.Target whose lists may lack objects.
type bucket struct {
	name string
	keep time.Duration

	mu       sync.Mutex // guards what follows
	objects  map[string][]byte
	unlisted map[string]bool
	points   []writtenPoint // all that were ever written, in order
	early    string         // a restore point that was deleted too early
	deleted  int            // pieces
	leader   *continuous.Continuous
}

type writtenPoint struct {
	name string
	at   time.Time
}

func isPoint(name string) bool { return path.Dir(name) == "points" }

func (u *bucket) Put(_ context.Context, name string, data []byte) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.objects[name] = slices.Clone(data)
	if isPoint(name) {
		u.points = append(u.points, writtenPoint{name, time.Now()})
	}
	return nil
}

func (u *bucket) Get(_ context.Context, name string, offset, length int64) ([]byte, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	data, ok := u.objects[name]
	if !ok {
		return nil, os.ErrNotExist
	}
	size := int64(len(data))
	return data[min(offset, size):min(offset+length, size)], nil
}

func (u *bucket) List(_ context.Context, dir string) (list []objects.Object, _ error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for name, data := range u.objects {
		if path.Dir(name) == path.Clean(dir) && !u.unlisted[name] {
			list = append(list, objects.Object{Name: name, Size: int64(len(data))})
		}
	}
	return list, nil
}

// Delete judges that a restore point stays until the next restore point has reached the time to keep.
func (u *bucket) Delete(_ context.Context, name string) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.objects, name)
	i := slices.IndexFunc(u.points, func(p writtenPoint) bool { return p.name == name })
	if i < 0 {
		u.deleted++
	} else if !u.hasExpired(i) {
		u.early = name
	}
	return nil
}

func (u *bucket) hasExpired(point int) bool {
	return point+1 < len(u.points) && time.Since(u.points[point+1].at) >= u.keep-time.Millisecond
}

func (u *bucket) Where(name string) string { return path.Join(u.name, name) }

// unlist leaves some of the present objects out of all lists, in place of those that were left out before.
func (u *bucket) unlist(which string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for i, p := range u.points {
		if u.unlisted[p.name] && u.hasExpired(i) { // The leader could not delete it together with its pieces.
			delete(u.objects, p.name)
		}
	}
	names := slices.Sorted(maps.Keys(u.objects))
	for i, name := range names {
		switch which {
		case "older-points":
			u.unlisted[name] = isPoint(name) && name != u.points[len(u.points)-1].name
		case "points", "log":
			u.unlisted[name] = strings.HasPrefix(name, which)
		case "half":
			u.unlisted[name] = i%2 == 0
		default:
			u.unlisted[name] = false
		}
	}
}

// backUpContinuously is one of the leader's loops.
func (b *brokerGroup) backUpContinuously(ctx context.Context) {
	u := b.bucket
	if u == nil {
		return
	}
	leader := continuous.NewContinuous(continuous.Config{
		From:       continuous.Node{FSM: b.node.FSM(), Store: b.node.Store, Now: b.wallClock},
		Applied:    b.node.FSM().Applied,
		To:         u,
		Interval:   backupInterval,
		Keep:       u.keep,
		Commit:     b.svc.Commit,
		ClockError: func() time.Duration { return 0 },
		Now:        b.wallClock,
		Logger:     hclog.NewNullLogger(),
	})
	u.mu.Lock()
	u.leader = leader
	u.mu.Unlock()
	leader.Run(ctx)
}

// useBucket gives the home group a continuous backup, unless it has one. The bucket's lists then lack some objects
// until the next such step, and a new leader or the present leader's next list finds that.
func (w *world) useBucket(s step) {
	w.need(home)
	w.catchUp()
	b := w.cluster[home]
	if b.bucket == nil {
		b.bucket = &bucket{
			name:     fmt.Sprint("bucket-of-term-", b.term),
			keep:     time.Duration(s.number(1)) * time.Second,
			objects:  map[string][]byte{},
			unlisted: map[string]bool{},
		}
		w.note("continuous backup", b.bucket.keep)
		w.electIn(home, false)
		w.pass(2 * backupInterval)
	}
	w.note("list without", s[2])
	b.bucket.unlist(s[2])
	if s[3] == "elect" {
		w.electIn(home, false)
	} else {
		w.pass(listEvery)
	}
}

// checkBucket judges that a continuous backup becomes healthy with complete lists, and that its restore points are
// whole.
func (w *world) checkBucket() {
	b := w.cluster[home]
	u := b.bucket
	if u == nil {
		return
	}
	u.unlist("nothing")
	b.calm()
	w.electIn(home, false)
	w.pass(backupInterval)
	u.checkPoints()
	if status := u.leader.Status(); status.Err != nil || status.Age < 0 {
		violate("stalled backup", "%+v", status)
	}
	if u.deleted > 0 {
		w.note("pruned backup", u.deleted)
	}
}

// dropBucket ends a continuous backup before a restore, after which the cluster has another history.
func (w *world) dropBucket() {
	synctest.Wait()
	b := w.cluster[home]
	if u := b.bucket; u != nil {
		b.bucket = nil
		u.unlist("nothing")
		u.checkPoints()
	}
}

// checkPoints reads the last restore point for each start of the log, which has all bytes of the restore points before.
func (u *bucket) checkPoints() {
	if u.early != "" {
		violate("early pruning", "%s was deleted, and the time to keep is %v", u.early, u.keep)
	}
	points, err := continuous.Points(ctx, u)
	if err != nil {
		violate("harmed backup", "%v", err)
	}
	for i, p := range points {
		if i+1 < len(points) && points[i+1].LogMin == p.LogMin {
			continue
		}
		opened, err := continuous.Open(ctx, u, continuous.Choice{Point: p.Name})
		if err == nil {
			err = opened.CopyLog(ctx, p.LogMin, p.LogEnd, io.Discard)
		}
		if err != nil {
			violate("harmed backup", "restore point %s: %v", p.Name, err)
		}
	}
}
