package store

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"raftmq/commitlog/mappedfile"
)

func TestStagedZerosTakeNoSpace(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, zeros := t.TempDir(), make([]byte, 1<<20)
	s, err := OpenStaging(mappedfile.OS{}, dir)
	check(err)
	s.OmitZeros(true)
	s.SetPieceSize(4096)
	check(s.Begin(0, false))
	parts := [][]byte{zeros, []byte("a message"), zeros, zeros}
	for _, p := range parts {
		check(s.Append(p))
	}
	check(s.Close())

	check(s.Resume())
	defer s.Close()
	var got bytes.Buffer
	want := bytes.Join(parts, nil)
	check(s.CopyTo(5, int64(len(want)), &got))
	if !bytes.Equal(got.Bytes(), want[5:]) || s.Sum() != crc32.Checksum(want, castagnoli) {
		t.Errorf("%d other bytes are staged", got.Len())
	}
	file, err := os.ReadFile(filepath.Join(dir, pieceName(0)))
	check(err)
	if len(s.pieces) != 1 || len(file) != 4096 {
		t.Errorf("%d files, of which the first has %d bytes", len(s.pieces), len(file))
	}
	if frame := hex.EncodeToString(file[pieceHeaderSize:][:frameHeaderSize]); frame != "8010000014298c12dd00ce4c" {
		t.Errorf("the frame of 1 MiB of zeros is %s", frame)
	}
}

func TestAFrameWithAnImpossibleLengthIsNone(t *testing.T) {
	body, most := []byte("abc"), uint32(len(stagedZeros))
	for length, want := range map[uint32][]byte{
		0: nil, 3: body, 4: nil,
		flagZeros: nil, flagZeros | most: stagedZeros[:], flagZeros | (most + 1): nil,
	} {
		b := binary.BigEndian.AppendUint32(nil, length)
		b = binary.BigEndian.AppendUint32(b, crc32.Checksum(want, castagnoli))
		b = binary.BigEndian.AppendUint32(b, frameSum(b, 7))
		if f, ok := frameAt(append(b, body...), 7); ok != (want != nil) || !bytes.Equal(f.bytes, want) {
			t.Errorf("the length %#x gives %d bytes, %t", length, len(f.bytes), ok)
		}
	}
}

// stagingIn returns an empty staging that omits zeros, in pieces of a size.
func stagingIn(t *testing.T, files mappedfile.FS, pieceSize int64) *Staging {
	s, err := OpenStaging(files, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	s.OmitZeros(true)
	s.SetPieceSize(pieceSize)
	if err := s.Begin(0, false); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestAPageOfZerosFitsIntoTheLastBytesOfAPiece(t *testing.T) {
	s := stagingIn(t, lazyFS{}, 4096)
	first, zeros := stagedBytes(4096-pieceHeaderSize-2*frameHeaderSize), make([]byte, mappedfile.PageSize)
	want := slices.Concat(first, zeros)
	var got bytes.Buffer
	if err := errors.Join(s.Append(first), s.Append(zeros), s.CopyTo(0, int64(len(want)), &got)); err != nil {
		t.Fatal(err)
	}
	if len(s.pieces) != 1 || !bytes.Equal(got.Bytes(), want) {
		t.Errorf("%d files have %d bytes", len(s.pieces), got.Len())
	}
}

func TestAFrameThatIsLargerThanAPieceIsStagedAfterTheDiskWasFull(t *testing.T) {
	files, want := &failingFS{}, stagedBytes(5000)
	s := stagingIn(t, files, 4096)
	files.fullFrom.Store(pieceHeaderSize)
	if err := s.Append(want); !errors.Is(err, mappedfile.ErrNoSpace) {
		t.Fatalf("on the full disk: %v", err)
	}
	files.fullFrom.Store(0)
	var got bytes.Buffer
	if err := errors.Join(s.Append(want), s.CopyTo(0, 5000, &got)); err != nil {
		t.Fatal(err)
	}
	if len(s.pieces) != 1 || !bytes.Equal(got.Bytes(), want) {
		t.Errorf("%d files have %d bytes", len(s.pieces), got.Len())
	}
}
