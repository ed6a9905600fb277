package store

import (
	"bytes"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"raftmq/commitlog/faultfile"
)

const movedPieceBytes = 3000

// sealInPieces stages and seals all bytes, with one frame of movedPieceBytes in each piece.
func sealInPieces(t *testing.T, files *faultfile.FS, all []byte) (s *Staging, end int64) {
	t.Helper()
	s, end = openStaging(t, files, movedPieceBytes), stagedFrom+int64(len(all))
	if err := s.Begin(stagedFrom, false); err != nil {
		t.Fatal(err)
	}
	for frame := range slices.Chunk(all, movedPieceBytes) {
		if err := s.Append(frame); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Seal(1, end); err != nil {
		t.Fatal(err)
	}
	return s, end
}

// pieceCounter notes at each write how many files are staged.
type pieceCounter struct {
	bytes.Buffer
	files  *faultfile.FS
	counts []int
}

func (c *pieceCounter) Write(p []byte) (int, error) {
	entries, err := c.files.ReadDir("staging")
	if err != nil {
		return 0, err
	}
	c.counts = append(c.counts, len(entries))
	return c.Buffer.Write(p)
}

func TestAMoveRemovesEachPieceBeforeItWritesTheNext(t *testing.T) {
	const skipped = movedPieceBytes + 100
	files, all := faultfile.New(), stagedBytes(5*movedPieceBytes)
	s, end := sealInPieces(t, files, all)
	got := &pieceCounter{files: files}
	if err := s.MoveTo(stagedFrom+skipped, end, got); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got.Bytes(), all[skipped:]) {
		t.Error("other bytes were written than were staged")
	}
	if want := []int{4, 3, 2, 1}; !slices.Equal(got.counts, want) {
		t.Errorf("the writes saw %v staged files, want %v", got.counts, want)
	}
	if from, to, _ := s.Range(); from != to {
		t.Errorf("[%d, %d) is still staged", from, to)
	}
}

func TestAPowerCutDuringAMoveLeavesNoSealWithoutItsBytes(t *testing.T) {
	all, rng := stagedBytes(5*movedPieceBytes), rand.New(rand.NewPCG(3, 2))
	for operations, isComplete := 0, false; !isComplete; operations++ {
		files := faultfile.New()
		s, end := sealInPieces(t, files, all)
		files.CutAt(files.Ops() + operations)
		isComplete = s.MoveTo(stagedFrom, end, io.Discard) == nil
		for range 20 {
			s := openStaging(t, files.Crash(faultfile.LoseSome, rng), movedPieceBytes)
			_, isSealed := s.Sealed()
			if err := s.Resume(); err != nil {
				t.Fatalf("after %d operations: %v", operations, err)
			}
			if err := stagedIs(s, all); err != nil {
				t.Fatalf("after %d operations: %v", operations, err)
			}
			if _, to, _ := s.Range(); isSealed && to != end {
				t.Fatalf("after %d operations, the seal ends at %d and the bytes at %d", operations, end, to)
			}
		}
	}
}

func TestACopyNeedsOnlyThePiecesOfItsRange(t *testing.T) {
	files, all := faultfile.New(), stagedBytes(3*movedPieceBytes)
	s, _ := sealInPieces(t, files, all)
	from, to := int64(stagedFrom+movedPieceBytes), int64(stagedFrom+2*movedPieceBytes)
	for _, first := range []int64{stagedFrom, to} {
		if err := files.Remove("staging/" + pieceName(first)); err != nil {
			t.Fatal(err)
		}
	}
	var got bytes.Buffer
	if err := s.CopyTo(from, to, &got); err != nil || !bytes.Equal(got.Bytes(), all[movedPieceBytes:][:to-from]) {
		t.Errorf("%d bytes: %v", got.Len(), err)
	}
}
