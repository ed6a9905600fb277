package fsm

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
)

// bytesSource is a leader whose log is a slice. It returns at most a piece, and notes when it is asked.
type bytesSource struct {
	LogSource
	log   []byte
	piece int64
	began time.Time
	asked []time.Duration
}

func (s *bytesSource) Range(_ context.Context, off, n int64) ([]byte, error) {
	s.asked = append(s.asked, time.Since(s.began))
	return s.log[off:min(off+n, off+s.piece, int64(len(s.log)))], nil
}

const transferPiece = 64 << 10

// newTransfer returns a transfer of a log up to an offset, which may fetch one piece in a second.
func newTransfer(t *testing.T, end int64) *transfer {
	staging, err := store.OpenStaging(lazyFS{}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	c := NewCatchUp(CatchUpConfig{Staging: staging})
	t.Cleanup(func() { _ = c.Close() })
	if err := staging.Begin(0, false); err != nil {
		t.Fatal(err)
	}
	c.transfer = &transfer{
		owner: c,
		head:  &head{Position: store.Position{LogEnd: end}},
		piece: transferPiece,
		limit: rate.NewLimiter(transferPiece, transferPiece),
	}
	return c.transfer
}

func TestATransferKeepsItsRateAndEndsWithTheSnapshot(t *testing.T) {
	const end, half, quarter = 9 * transferPiece / 4, time.Second / 2, time.Second / 4
	ofZeros := time.Duration(record.CopyCost(make([]byte, transferPiece))) * time.Second / transferPiece
	for name, c := range map[string]struct {
		fill       byte
		omitsZeros bool
		piece      int64
		want       []time.Duration
	}{
		"messages":      {1, true, transferPiece, []time.Duration{0, time.Second, time.Second + quarter}},
		"short pieces":  {1, false, transferPiece / 2, []time.Duration{0, half, 2 * half, 3 * half, 3*half + quarter}},
		"written zeros": {0, false, transferPiece, []time.Duration{0, time.Second, time.Second + quarter}},
		"omitted zeros": {0, true, transferPiece, []time.Duration{0, ofZeros, 2 * ofZeros}},
	} {
		synctest.Test(t, func(t *testing.T) {
			run := newTransfer(t, end)
			run.omitsZeros = c.omitsZeros
			src := &bytesSource{log: bytes.Repeat([]byte{c.fill}, 2*end), piece: c.piece, began: time.Now()}
			if err := run.fetch(t.Context(), src); err != nil || !slices.Equal(src.asked, c.want) {
				t.Errorf("%s are fetched after %v of simulated time, want %v; %v", name, src.asked, c.want, err)
			}
			s, zeros := run.owner.Status(), end*int64(1-c.fill)
			if s.At != end || s.Fetched != end || s.Total != end || run.zeros != zeros {
				t.Errorf("%s leave the status %+v with %d zeros, want %d bytes", name, s, run.zeros, end)
			}
		})
	}
}

// failingSum is a leader whose first response to Sum is an error with the first offset of its log.
type failingSum struct {
	LogSource
	first int64
	err   error
}

func (s *failingSum) Sum(context.Context, int64, int64) (uint32, int64, error) {
	err := s.err
	s.err = errors.New("the leader is asked again")
	return 0, s.first, err
}

func TestOnlyADeletionOnTheLeaderShortensTheLastComparison(t *testing.T) {
	const end = 100
	for name, c := range map[string]struct {
		source failingSum
		want   error
	}{
		"all bytes are deleted":   {failingSum{first: end, err: ErrSourceOutside}, nil},
		"the last bytes are gone": {failingSum{first: 0, err: ErrSourceOutside}, ErrSourceOutside},
		"the leader's disk fails": {failingSum{first: end, err: errDisk}, errDisk},
	} {
		if err := newTransfer(t, end).verify(t.Context(), &c.source, 0); !errors.Is(err, c.want) {
			t.Errorf("%s: the error is %v, want %v", name, err, c.want)
		}
	}
}
