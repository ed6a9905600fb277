package backup

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"raftmq/commitlog/record"
)

// mostDamaged bounds the names of damaged objects in a ledger.
const mostDamaged = 64

// olderVerifier reads the objects that only older restore points need, a few at a time. The cluster cannot upload these
// objects again, so damage is noted in the ledger until an operator has repaired or removed the object.
type olderVerifier struct {
	checked time.Time
	err     error    // of the last check
	unread  []string // the rest of the present pass, in random order
	partial File     // what has been read of a piece that is too large for one check
}

// check reads as much as a verifier does, if the last check is long enough ago. It reports whether it has read.
func (v *olderVerifier) check(ctx context.Context, t *Transfer, every time.Duration) bool {
	if time.Since(v.checked) < every {
		return false
	}
	v.checked, v.err = time.Now(), nil
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	v.plan(t)
	var total int64
	for objects := 0; len(v.unread) > 0 && objects < readObjects && total < readBytes && v.err == nil; objects++ {
		name := v.unread[0]
		size, err := v.read(ctx, t, name)
		total += size
		if v.partial.Name == name {
			break
		}
		v.unread = v.unread[1:]
		v.err = t.noteRead(name, err)
	}
	return true
}

// plan forgets the objects that are no longer needed, and begins the next pass when it is due. Every other check begins
// with a damaged object, on average, to notice its repair.
func (v *olderVerifier) plan(t *Transfer) {
	older := t.olderObjects()
	isGone := func(name string) bool { return !older[name] }
	t.ledger.Damaged = slices.DeleteFunc(slices.Clone(t.ledger.Damaged), isGone)
	v.unread = slices.DeleteFunc(v.unread, isGone)
	if len(v.unread) == 0 {
		for name := range older {
			v.unread = append(v.unread, name)
		}
		rand.Shuffle(len(v.unread), func(i, j int) { v.unread[i], v.unread[j] = v.unread[j], v.unread[i] })
	}
	if len(t.ledger.Damaged) > 0 && v.partial.Name == "" && rand.IntN(2) == 0 {
		v.unread = slices.Insert(v.unread, 0, t.ledger.Damaged[0])
	}
}

// olderObjects returns the names of the listed objects that only older restore points need.
func (t *Transfer) olderObjects() map[string]bool {
	older, needed := map[string]bool{}, spansOf(t.has.points)
	for _, p := range t.has.points {
		older[p.object()] = true
	}
	for p := range t.has.all() {
		if needed.overlaps(p.span()) {
			older[p.Name] = true
		}
	}
	delete(older, t.m.Snapshot.Name)
	for _, f := range t.m.Segments {
		delete(older, f.Name)
	}
	return older
}

// readAgain reads some objects to their ends, and notes in the ledger which of them are damaged.
func (t *Transfer) readAgain(ctx context.Context, names []string) error {
	var v olderVerifier
	older := t.olderObjects()
	for _, name := range names {
		for unread := older[name]; unread; unread = v.partial.Name != "" {
			_, err := v.read(ctx, t, name)
			if err := t.noteRead(name, err); err != nil {
				return err
			}
		}
	}
	return nil
}

// noteRead notes in the ledger what a read has shown. It returns the error if that says nothing about the object.
func (t *Transfer) noteRead(name string, err error) error {
	isDamaged := errors.Is(err, errBackup)
	switch {
	case errors.Is(err, os.ErrNotExist), errors.Is(err, errBackupVersion):
		return nil // A command may have pruned the object. The next list shows whether it is needed.
	case err != nil && !isDamaged:
		return fmt.Errorf("an older restore point cannot be read: %w", err)
	}
	t.ledger.Damaged = slices.DeleteFunc(t.ledger.Damaged, func(other string) bool { return other == name })
	if isDamaged && len(t.ledger.Damaged) < mostDamaged {
		t.ledger.Damaged = append(t.ledger.Damaged, name)
	}
	return nil
}

// read checks an object, or the next part of a large piece. It returns how many bytes that has cost.
func (v *olderVerifier) read(ctx context.Context, t *Transfer, name string) (int64, error) {
	done := v.partial
	v.partial = File{}
	p, isPiece := parsePiece(name)
	if !isPiece {
		return t.readOlderPoint(ctx, name)
	}
	if done.Name != name {
		done = File{Name: name}
	}
	data, err := getWithZeros(ctx, t.To, name, done.Length, min(p.Length-done.Length, readBytes))
	size := int64(len(data))
	done.Length += size
	done.CRC32C = FormatSum(crc32.Update(done.sum(), castagnoli, data))
	switch {
	case err != nil:
	case size > 0 && done.Length < p.Length:
		v.partial = done
	case done.Length != p.Length || done.sum() != p.sum():
		err = errBackup
	case record.OnlyZeros(data):
		size = 0 // The object is empty.
	}
	return size, err
}

// readOlderPoint checks the object of a restore point. It also finds a missing piece that a list alone does not show,
// because a former generation has other bytes in the same range.
func (t *Transfer) readOlderPoint(ctx context.Context, name string) (int64, error) {
	object, err := t.To.Get(ctx, name, 0, maxPoint)
	if err != nil {
		return 0, err
	}
	size := int64(len(object))
	if Sum(object) != sumInName(name) {
		return size, errBackup
	}
	if t.has.points[0].BrokerGroupID == t.generation {
		return size, nil
	}
	m, head, err := decodePoint(object)
	if err == nil && t.has.lacksPiece(m) != "" {
		err = errBackup
	}
	return size + int64(len(head)), err
}
