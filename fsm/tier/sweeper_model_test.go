package tier

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/backup"
	"raftmq/fsm/clusterid"
	"raftmq/fsm/command"
	"raftmq/fsm/objects"
)

var sweepHistories = flag.Uint64("sweep-histories", 6, "the number of random histories in the model of the sweep")

var sweepEvents = map[string]func(*world){
	"on-demand restore point": func(w *world) { w.backUp(false) },
	"pause":                   func(w *world) { w.pass(2 * modelKeep) },
	"slow trim":               (*world).trimSlowly,
	"deposed leader":          (*world).depose,
	"wrong clock":             (*world).stepClock,
	"drill":                   (*world).drill,
	"clone":                   (*world).clone,
	"copy that may write":     (*world).runAnyRival,
	"rollback":                (*world).rollBack,
	"restore to a time":       (*world).replace,
	"rehearsal":               (*world).rehearse,
	"incomplete lists":        (*world).hideObjects,
	"half-copied bucket":      (*world).moveBucket,
}

// Sweep-By-Roots.
func TestTheSweepDeletesAllThatIsUnneededAndNothingElse(t *testing.T) {
	for seed := range *sweepHistories {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { withWorld(t, seed, (*world).history) })
	}
}

func (w *world) history() {
	// The restore points of these two clusters have not been copied into the bucket.
	foreign := []string{objects.TierDir + "/notes.txt"}
	for _, generation := range []string{"other", "c-99-successor"} {
		foreign = append(foreign, IndexName(command.TieredSegment{Generation: generation}))
	}
	for _, name := range foreign {
		w.must(w.bucket.Put(w.Context(), name, nil))
	}
	events := slices.Sorted(maps.Keys(sweepEvents))
	for _, i := range w.Perm(2 * len(events))[:len(events)+4] {
		w.work(w.production)
		w.wantWhole()
		event := events[i%len(events)]
		w.Log(event)
		sweepEvents[event](w)
		w.resume()
		w.wantWhole()
	}
	w.work(w.production)
	for _, point := range w.bucket.names(objects.PointDir) {
		if strings.Contains(point, "_manual_") {
			w.bucket.objects.Delete(point)
		}
	}
	for range 6 {
		w.resume()
		w.pass(modelKeep)
		w.wantWhole()
	}
	w.wantObjects("another cluster", foreign)
	wanted := append(w.needed(w.production.tables, w.production.low), foreign...)
	for _, name := range w.bucket.names(objects.TierDir) {
		if !slices.Contains(wanted, name) {
			w.Errorf("%s is left over; the backup has %+v", name, w.production.backup.Status())
		}
	}
}

// work offloads two segments and lets messages expire.
func (w *world) work(s *site) {
	for range 2 {
		w.offload(s)
		w.cut(s, modelTopics[w.IntN(len(modelTopics))], w.Int64N(4))
	}
}

func (w *world) trimSlowly() {
	o := w.upload(w.production, 0)
	w.pass(2 * modelKeep)
	w.trim(w.production, o)
}

// depose leaves uploads without a trim, late deletions, and a Sweeper with old tables that believes that it leads.
func (w *world) depose() {
	w.upload(w.production, w.IntN(2))
	w.bucket.deleteTime.Store(w.Int64N(int64(modelKeep / 2)))
	old := w.snapshot()
	w.lead(w.production, w.bucket)
	refuse := func(context.Context, ...command.Change) error { return errors.New("not the leader") }
	deposed := old.newSweeper(readOnly{w.bucket, w.T}, w.production.backup, refuse)
	defer w.run(deposed.Run)()
	w.work(w.production)
	w.bucket.deleteTime.Store(0)
}

func (w *world) stepClock() {
	w.production.skew.Store((w.Int64N(800) - 400) * int64(day))
	if w.IntN(2) == 0 {
		w.lead(w.production, w.bucket)
	}
}

// restore makes a cluster of a random restore point.
func (w *world) restore(replace bool) *site {
	points, err := backup.Points(w.Context(), w.bucket)
	w.must(err)
	b, err := backup.Open(w.Context(), w.bucket, backup.Choice{Point: points[w.IntN(len(points))].Name})
	w.must(err)
	log := bytes.NewBuffer(make([]byte, b.LogMin))
	w.must(b.CopyLog(w.Context(), b.LogMin, b.LogEnd, log))
	id := "drill"
	if replace {
		id = clusterid.NextWith(points[len(points)-1].BrokerGroupID, fmt.Sprint(w.Uint32()))
	}
	w.must(b.Saved.Tables.Detach(id))
	s := &site{tables: b.Saved.Tables, log: log.Bytes(), low: b.LogMin, index: b.RaftIndex}
	if _, exists := s.tables.Topic("B"); !exists { // A rival has written this restore point.
		return w.restore(replace)
	}
	return s
}

// runCopy runs a copy of production that purges everything.
func (w *world) runCopy(s *site) {
	defer w.lead(s, readOnly{w.bucket, w.T}).stop()
	w.work(s)
	for _, topic := range modelTopics {
		w.cut(s, topic, 0)
	}
	w.pass(modelKeep)
}

func (w *world) drill() { w.runCopy(w.restore(false)) }

func (w *world) clone() {
	s := w.snapshot()
	w.work(w.production)
	w.runCopy(s)
}

// rollBack returns to volume snapshots that are younger than the time to keep.
func (w *world) rollBack() {
	s := w.snapshot()
	for range 1 + w.IntN(3) {
		w.work(w.production)
	}
	w.production.stop()
	w.production = w.lead(s, w.bucket)
	w.work(s)
	w.backUp(true)
	w.pass(modelInterval)
}

// replace restores with --replace, while the original continues in a site that is cut off.
func (w *world) replace() {
	original := w.production
	defer original.stop()
	w.production = w.lead(w.restore(true), w.bucket)
	for range w.IntN(5) {
		w.work(original)
		w.wantObjects("the original", w.needed(original.tables, original.low))
	}
}

// rehearse restores with --replace, and then the original takes the bucket back.
func (w *world) rehearse() {
	s := w.lead(w.restore(true), w.bucket)
	for range 1 + w.IntN(5) {
		w.work(s)
	}
	s.stop()
	w.backUp(true)
	w.pass(modelKeep)
}

// hideObjects lets lists lack most objects, for less than the time to keep.
func (w *world) hideObjects() {
	for _, name := range w.bucket.names(objects.PointDir) {
		w.bucket.hidden.Store(name, true)
	}
	for _, name := range w.bucket.names(objects.TierDir) {
		if w.IntN(4) == 0 {
			w.bucket.hidden.Store(name, true)
		}
	}
	for range 3 {
		w.work(w.production)
	}
	w.bucket.hidden.Clear()
	w.pass(2 * modelInterval)
}

// moveBucket starts production on a copy that is finished within the time to keep.
func (w *world) moveBucket() {
	w.production.stop()
	from, late := w.bucket, map[string]any{}
	w.bucket = &modelBucket{name: from.name + "+"}
	for _, dir := range []string{".", "log", objects.PointDir, objects.TierDir} {
		copied := w.IntN(3) // Of this folder, the copy has nothing, half or all.
		for _, name := range from.names(dir) {
			data, _ := from.objects.Load(name)
			if w.IntN(2) < copied {
				w.bucket.objects.Store(name, data)
			} else {
				late[name] = data
			}
		}
	}
	w.lead(w.production, w.bucket)
	w.resume() // The operator does not wait for the copy.
	for range 3 {
		w.work(w.production)
	}
	for name, data := range late {
		w.bucket.objects.Store(name, data)
	}
	w.wantWhole()
	w.pass(time.Minute + modelInterval) // The backup lists the bucket again.
}
