package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"raftmq/commitlog"
	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/objects"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"
)

// ErrExpired is wrapped by the error of a Source that no longer has the log bytes.
var ErrExpired = errors.New("the messages are gone")

// Source is the broker group that is copied.
type Source interface {
	// Start fixes a moment, whose manifest has no files yet.
	Start(ctx context.Context) (*Moment, error)
	// Read fills the beginning of p with the log's bytes from an offset on, at least one.
	Read(ctx context.Context, p []byte, offset int64) (int, error)
	// Sum returns the CRC-32C of a range of the log, as it was applied.
	Sum(ctx context.Context, from, to int64) (uint32, error)
}

const (
	// pieceSize divides each segment into blocks. A complete block is one piece. The last block of the log gets a
	// piece with each point, and these are replaced by one when it is complete or has mostSmallPieces.
	pieceSize       = 16 << 20
	mostSmallPieces = 256
	// moments is how many moments are tried when messages expire while they are copied, or a follower is behind.
	moments = 3
	// followerLag is the pause before the next moment of a follower that is behind the leader's restore points.
	followerLag = 500 * time.Millisecond
	// readSize is the most that one read asks for.
	readSize = 1 << 20
)

// Transfer adds points to a target. It remembers what the target holds from one Run to the next.
type Transfer struct {
	From Source
	To   objects.Target
	// Manual is set for a command. Its points are not thinned out, and only a command prunes them. In a folder it
	// reads what is there to find damage, and writes what earlier releases need.
	Manual  bool
	Rate    int64 // bytes per second, 0 for no limit
	Uploads int   // how many may overlap, at least one; each holds a piece in memory
	// Keep is how far back the backup reaches. If it is nil, Run sets it to the time that the target remembers.
	Keep *time.Duration
	// LeastKeep lengthens the time that Run sets.
	LeastKeep time.Duration
	// ClockError is how far the time of the last moment may be ahead. Prune keeps points so much longer.
	ClockError time.Duration
	// NewGeneration lets Run continue in a target that was emptied, holds another history of this cluster, or was taken
	// over by a restored cluster. Began is then the number of the generation, and otherwise stays 0.
	NewGeneration bool
	Began         uint64
	// Remedy is the command that sets NewGeneration, for the errors about such a target.
	Remedy string
	// Progress is called with the bytes of the log that are done, Differs with a piece that is copied again. Both may
	// be nil.
	Progress func(done, total int64)
	Differs  func(name string)
	// Fetched and Kept count the log bytes that Run has copied, and those that were there before. Missed counts those
	// between the former point and the new one, which the cluster has deleted before any backup had them.
	Fetched, Kept, Missed int64

	has           *inventory      // nil before the first Run
	generation    string          // the id in the names of new objects
	claimedBefore bool            // The target has been this cluster's.
	written       Point           // the last restore point of this Transfer
	expected      string          // its object, unless the target was listed since
	seen          map[string]bool // the restore points that need no checkHistory
	same          map[File]bool   // whether a piece's checksum is that of the cluster's bytes, as far as that is known
	intact        map[File]bool   // whether a piece's object has that checksum, as far as that is known
	started       func()          // is called before a moment is copied, once the target is claimed; may be nil
	free          chan []byte     // buffers of finished uploads: new memory costs more than the copy into it
	pace          *rate.Limiter
	m             *Moment       // the present one
	headTime      time.Duration // what its head has cost

	ages        ages
	fillers     fillers
	ledger      ledger
	ledgerTime  time.Time // of the moment at which the ledger was updated; zero until it is inherited
	keepChecked Point     // the oldest restore point at the last correctKeep
	expired     spans     // the bytes of the restore points that Prune has expired, until their pieces are deleted
}

// Run writes a new point, after all pieces that it needs (Point-Is-Whole), and returns its manifest.
func (t *Transfer) Run(ctx context.Context) (*Manifest, error) {
	t.pace = rate.NewLimiter(cmp.Or(rate.Limit(t.Rate), rate.Inf), readSize)
	t.pace.AllowN(time.Now(), readSize) // The first read counts too.
	t.Fetched, t.Missed = 0, 0
	if t.has == nil {
		if err := t.survey(ctx); err != nil {
			return nil, err
		}
	}
	err := t.copy(ctx)
	for try := 1; errors.Is(err, ErrExpired) && try < moments; try++ {
		err = t.copy(ctx) // The next moment's log begins later.
	}
	if err == nil {
		err = cmp.Or(t.m.checkAgreed(), t.checkMounted(ctx))
	}
	if err != nil {
		return nil, err
	}
	m := t.m.Manifest
	if former, ok := t.has.newest(t.generation); ok {
		t.Missed = t.missed(ctx, former, Point{BrokerGroupID: t.generation, LogMin: m.LogMin}).bytes()
	}
	t.updateLedger()
	m.KeepMillis, m.Ledger = new(t.Keep.Milliseconds()), t.ledger
	m.Format, m.Version, m.ID = Format, Version, rand.Text()
	err = t.putPoint(ctx, m, t.generation, t.m.Head)
	if folder, ok := t.commandsFolder(); ok && err == nil {
		err = t.mirror(ctx, folder)
	}
	t.m.Head = nil
	return m, err
}

// survey lists the target.
func (t *Transfer) survey(ctx context.Context) error {
	has, err := list(ctx, t.To)
	if err != nil {
		return err
	}
	same, intact := map[File]bool{}, map[File]bool{}
	for p := range has.all() {
		if is, known := t.same[p.File]; known {
			same[p.File] = is
		}
		if is, known := t.intact[p.File]; known {
			intact[p.File] = is
		}
	}
	t.has, t.same, t.intact = has, same, intact
	if t.seen == nil {
		t.seen, t.fillers = map[string]bool{}, fillers{}
	}
	return nil
}

func (t *Transfer) putPoint(ctx context.Context, m *Manifest, generation string, head []byte) error {
	began := time.Now()
	object, err := encodePoint(*m, head)
	if err != nil {
		return err
	}
	t.headTime += time.Since(began)
	p, ok := parsePoint(nameOf(m, generation, t.Manual, object))
	if !ok {
		return fmt.Errorf("the cluster id %q cannot be part of a name", m.BrokerGroupID)
	}
	m.Point, m.Snapshot = p.Name, File{Name: p.object(), Length: int64(len(head)), CRC32C: Sum(head)}
	if err := cmp.Or(m.Check(), ctx.Err()); err != nil {
		return err
	}
	if err := t.To.Put(ctx, p.object(), object); err != nil {
		return err
	}
	t.seen[p.Name], t.written = true, p
	t.expected = p.object()
	t.has.addPoints(p)
	return nil
}

// start fixes a moment. A command may read from a follower, which gets some time to reach the target's newest restore
// point: otherwise it would look like a cluster that was rolled back.
func (t *Transfer) start(ctx context.Context) error {
	for try := 1; ; try++ {
		began := time.Now()
		m, err := t.From.Start(ctx)
		if err != nil {
			return err
		}
		t.m, t.headTime, t.Kept = m, time.Since(began), 0
		if !t.Manual || try == moments {
			return nil
		}
		newest, _ := t.has.newest(generationOf(m.BrokerGroupID, t.has.points, t.wroteBefore()))
		if newest.RaftIndex <= m.RaftIndex {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(followerLag):
		}
	}
}

// copy fixes a moment and brings its log into the target.
func (t *Transfer) copy(ctx context.Context) (err error) {
	if err := t.start(ctx); err != nil {
		return err
	}
	if err := t.claim(ctx); err != nil {
		return err
	}
	if err := t.inherit(ctx); err != nil {
		return err
	}
	if err := t.correctKeep(ctx); err != nil {
		return err
	}
	if t.started != nil {
		t.started()
	}
	m := t.m
	if t.free == nil {
		t.free = make(chan []byte, max(t.Uploads, 1)+1)
	}
	var u uploads
	u.group, ctx = errgroup.WithContext(ctx)
	u.group.SetLimit(max(t.Uploads, 1))
	for at := m.LogMin; at < m.LogEnd && err == nil; {
		end := at - at%m.SegmentSize + m.SegmentSize
		t.trustAgreed(at, end)
		for at < min(end, m.LogEnd) && err == nil {
			at, err = t.block(ctx, &u, at, min(end, at-at%m.SegmentSize%pieceSize+pieceSize))
		}
	}
	err = cmp.Or(u.group.Wait(), err) // A failed upload has cancelled the rest.
	for _, up := range u.begun {
		if up.stored {
			t.has.add(up.piece)
			t.same[up.File], t.intact[up.File] = true, true
			delete(t.has.archived, up.Name)
		}
	}
	return err
}

// uploads are those of one moment.
type uploads struct {
	group *errgroup.Group
	begun []*upload
}

func (t *Transfer) buffer(size int64) []byte {
	select {
	case b := <-t.free:
		if int64(cap(b)) >= size {
			return b[:size]
		}
	default:
	}
	return make([]byte, size)
}

type upload struct {
	piece
	stored bool // may be read after the group's Wait
}

// trustAgreed accepts the pieces of a segment if together they have the checksum on which the voters have agreed. That
// spares a new leader from reading its whole journal, or after a restore its whole log.
func (t *Transfer) trustAgreed(from, to int64) {
	agreed, ok := t.m.Saved.Tables.SegmentSum(from)
	if !ok {
		return
	}
	var sum uint32
	var files []File
	for from < to {
		next := t.has.from(from, to, t.generation)
		if len(next) == 0 {
			return
		}
		p := next[0]
		sum, from, files = commitlog.CombineSums(sum, p.sum(), p.Length), p.end(), append(files, p.File)
	}
	for _, f := range files {
		if sum == agreed {
			t.same[f] = true
		}
	}
}

// block adds pieces to the manifest from an offset up to the end of its block or of the log. It returns their end.
func (t *Transfer) block(ctx context.Context, u *uploads, from, blockEnd int64) (int64, error) {
	var kept []File
	at, to := from, min(blockEnd, t.m.LogEnd)
	for at < to {
		p, ok, err := t.longestRight(ctx, at)
		if err != nil {
			return 0, err
		} else if !ok {
			break
		}
		kept, at = append(kept, p.File), p.end()
	}
	if single := len(kept) == 1 && at >= to; !single && (to == blockEnd || len(kept) >= mostSmallPieces) {
		kept, at = nil, from
	}
	t.m.Segments, t.Kept = append(t.m.Segments, kept...), t.Kept+at-from
	if t.progress(at); at >= to {
		return at, nil
	}
	data := t.buffer(to - at)
	sum, err := t.fetch(ctx, data, at)
	if err != nil {
		return 0, err
	}
	up := &upload{piece: newPiece(t.generation, at, to, FormatSum(sum))}
	if want, err := t.From.Sum(ctx, at, to); err != nil {
		return 0, err
	} else if want != up.sum() {
		return 0, fmt.Errorf("log bytes [%d, %d) have checksum %s, the cluster applied %08x", at, to, up.CRC32C, want)
	}
	t.m.Segments, u.begun = append(t.m.Segments, up.File), append(u.begun, up)
	object := data
	if t.m.Saved.Level >= command.LevelSegmentClose && record.OnlyZeros(data) {
		object = nil
	}
	u.group.Go(func() error {
		err := t.To.Put(ctx, up.Name, object)
		if up.stored = err == nil; up.stored {
			t.free <- data // It has room for all buffers that exist.
		}
		return err
	})
	return to, nil
}

// longestRight finds a piece with the cluster's bytes from an offset on. One of a former generation has them up to
// where the two have parted.
func (t *Transfer) longestRight(ctx context.Context, at int64) (p piece, ok bool, err error) {
	for _, p := range t.has.from(at, t.m.LogEnd, t.generation) {
		right, err := t.matches(ctx, p.File)
		if right {
			right, err = t.isIntact(ctx, p.File)
		}
		if right || err != nil {
			return p, right, err
		}
	}
	return p, false, nil
}

// isIntact reports false for a piece that was found damaged. A command reads the pieces of a folder to find out.
func (t *Transfer) isIntact(ctx context.Context, f File) (bool, error) {
	if intact, known := t.intact[f]; known {
		return intact, nil
	}
	if _, rereads := t.commandsFolder(); !rereads {
		return true, nil
	}
	sum, err := ReadSum(ctx, t.To, f.Name, f.Length)
	if err != nil {
		return false, err
	}
	t.intact[f] = sum == f.sum()
	if !t.intact[f] && t.Differs != nil {
		t.Differs(f.Name)
	}
	return t.intact[f], nil
}

// ReadSum returns the checksum of an object's first bytes, or of all if it has fewer.
func ReadSum(ctx context.Context, from objects.Target, name string, length int64) (sum uint32, err error) {
	for at := int64(0); at < length; at += readSize {
		data, err := getWithZeros(ctx, from, name, at, min(length-at, readSize))
		if err != nil {
			return 0, err
		}
		sum = crc32.Update(sum, castagnoli, data)
	}
	return sum, nil
}

// fetch fills data with the log's bytes from an offset on, and returns their checksum.
func (t *Transfer) fetch(ctx context.Context, data []byte, from int64) (sum uint32, _ error) {
	for done := 0; done < len(data); {
		n, err := t.From.Read(ctx, data[done:min(len(data), done+readSize)], from+int64(done))
		if err != nil {
			return 0, err
		}
		sum = crc32.Update(sum, castagnoli, data[done:done+n]) // while the processor's cache has them
		cost := record.CopyCost(data[done : done+n])
		done, t.Fetched = done+n, t.Fetched+int64(n)
		t.progress(from + int64(done))
		objects.Rest(ctx, cost)
		if err := t.pace.WaitN(ctx, cost); err != nil {
			return 0, err
		}
	}
	return sum, nil
}

func (t *Transfer) progress(at int64) {
	if t.Progress != nil {
		t.Progress(at-t.m.LogMin, t.m.LogEnd-t.m.LogMin)
	}
}
