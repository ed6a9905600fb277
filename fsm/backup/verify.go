package backup

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"raftmq/fsm/objects"
)

const (
	// The target is listed again after listShare times as long as a list takes, but at least every hour.
	listShare = 100
	// One check reads the newest restore point, and pieces until it has readBytes or readObjects.
	readBytes   = pieceSize
	readObjects = 64
	readTimeout = 5 * time.Minute
)

// errLost marks the errors of a verifier that a new restore point fixes.
var errLost = errors.New("what the cluster still has is uploaded again")

// verifier checks at a bounded cost that a Transfer's newest restore point can be restored (Healthy-Means-Restorable).
// Lists show that all objects exist. Reads go through the pieces a few at a time.
type verifier struct {
	every  time.Duration
	passed time.Time // when reading last found nothing wrong
	// unread is the rest of the present pass. Its order is random, so that leaders that change often cover all pieces.
	unread []File
}

// check does what is due. After an error, the next call tries the same objects again.
func (v *verifier) check(ctx context.Context, t *Transfer) error {
	if time.Since(t.has.listed) >= max(v.every, min(listShare*t.has.listTime, time.Hour)) {
		if err := t.survey(ctx); err != nil {
			return err
		}
		if lost := t.has.lacks(t.m.Manifest); lost != "" {
			return fmt.Errorf("%s is missing, cut or archived; %w", t.To.Where(lost), errLost)
		}
	}
	if time.Since(v.passed) < v.every {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	err := v.read(ctx, t)
	switch {
	case errors.Is(err, errBackup), errors.Is(err, objects.ErrCold):
		return fmt.Errorf("%w; %w", err, errLost)
	case err != nil:
		return fmt.Errorf("the newest restore point cannot be read: %w", err)
	}
	v.passed = time.Now()
	return nil
}

func (v *verifier) read(ctx context.Context, t *Transfer) error {
	r := &reader{from: t.To}
	if _, _, err := r.loadPoint(ctx, t.m.Snapshot.Name); err != nil {
		return err
	}
	needed := map[File]bool{}
	for _, f := range t.m.Segments {
		needed[f] = true
	}
	v.unread = slices.DeleteFunc(v.unread, func(f File) bool { return !needed[f] })
	if len(v.unread) == 0 {
		v.unread = slices.Clone(t.m.Segments)
		rand.Shuffle(len(v.unread), func(i, j int) { v.unread[i], v.unread[j] = v.unread[j], v.unread[i] })
	}
	var bytes int64
	for count := 0; len(v.unread) > 0 && count < readObjects && bytes < readBytes; count++ {
		f := v.unread[0]
		err := r.tryPiece(ctx, f)
		if errors.Is(err, errBackup) || errors.Is(err, objects.ErrCold) {
			t.intact[f] = false
		}
		if err != nil {
			return err
		}
		v.unread = v.unread[1:]
		bytes += f.Length
	}
	return nil
}

// tryPiece reads a piece as a restore would. Of a whole segment that an import or an earlier release has written, it
// reads only the last byte, because the checksum would cost more than a check may.
func (r *reader) tryPiece(ctx context.Context, f File) error {
	if f.Length > pieceSize {
		_, err := r.from.Get(ctx, f.Name, f.Length-1, 1)
		return r.failed(f, err)
	}
	_, err := fromAnyPiece(ctx, r, part{File: f}, r.get)
	return err
}
