package commitlog

import (
	"errors"
	"fmt"

	"raftmq/commitlog/mappedfile"
)

// Sum is a CRC-32C over the published bytes [from, to) as they were applied: of whole entries the
// journal has it, so a log of any length costs 64 bytes an entry to read and not its own bytes.
// Bytes without a complete journal record (at the ends of the range, or a part of an installation)
// are read. Two logs with equal sums got the same bytes; Verify checks whether those are still
// intact.
func (l *Log) Sum(from, to int64) (uint32, error) {
	if from < l.FileMin() || to > l.MaxOffset() || from > to {
		return 0, fmt.Errorf("%w: sum of [%d, %d), the log is [%d, %d)", mappedfile.ErrOutOfRange, from, to,
			l.FileMin(), l.MaxOffset())
	}
	l.published.Lock()
	end := l.published.pos
	l.published.Unlock()
	pos, err := l.journal.search(end, func(r *JournalRecord) bool { return r.End > from })
	if err != nil {
		return 0, err
	}
	var sum uint32
	at := from
	for ; at < to && pos < end; pos += JournalRecordSize {
		r, err := l.journal.read(pos)
		if errors.Is(err, mappedfile.ErrOutOfRange) && pos < l.journal.MinOffset() {
			continue // deleted meanwhile: its bytes are read, if they are still there
		}
		if err != nil {
			return 0, l.journal.corrupt(pos, err)
		}
		if r.Start >= to {
			break
		}
		if r.Start >= at && r.End <= to {
			if sum, err = l.ChecksumFrom(sum, at, r.Start); err != nil {
				return 0, err
			}
			sum = CombineSums(sum, r.Checksum, r.End-r.Start)
			at = r.End
		}
	}
	return l.ChecksumFrom(sum, at, to)
}

// AppliedFrom is the published offset from which on every byte was applied entry by entry, so that
// sums of it cost no reading of the log. What came with an installation is below. The first call
// reads the journal, later ones what is new of it.
func (l *Log) AppliedFrom() (int64, error) {
	l.published.Lock()
	end := l.published.pos
	l.published.Unlock()
	in := &l.installed
	in.Lock()
	defer in.Unlock()
	for in.pos = max(in.pos, l.journal.MinOffset()); in.pos < end; in.pos += JournalRecordSize {
		r, err := l.journal.read(in.pos)
		if errors.Is(err, mappedfile.ErrOutOfRange) && in.pos < l.journal.MinOffset() {
			continue // deleted meanwhile
		}
		if err != nil {
			return 0, l.journal.corrupt(in.pos, err)
		}
		if r.Kind == kindInstall {
			in.end = r.End
		}
	}
	return max(in.end, l.log.MinOffset()), nil
}

// castagnoliPoly is CRC-32C's polynomial, bit-reversed, without its highest term.
const castagnoliPoly = 0x82f63b78

// powers[k] is x^(2^k) modulo the polynomial.
var powers = func() (p [64]uint32) {
	p[0] = 1 << 30
	for k := 1; k < len(p); k++ {
		p[k] = multiply(p[k-1], p[k-1])
	}
	return p
}()

// multiply multiplies two polynomials over GF(2) modulo CRC-32C's; the highest bit is x^0.
func multiply(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 { // Masks replace branches, which the processor could not predict.
		product ^= b & -(a >> 31)
		b = b>>1 ^ castagnoliPoly&-(b&1)
	}
	return product
}

// CombineSums is the CRC-32C of two byte strings, one behind the other, from the sum of each and
// the length of the second: appending n bytes multiplies the first sum by x^(8n).
func CombineSums(first, second uint32, secondLen int64) uint32 {
	for k := 3; secondLen > 0; k, secondLen = k+1, secondLen>>1 {
		if secondLen&1 != 0 {
			first = multiply(powers[k], first)
		}
	}
	return first ^ second
}

// appendZerosToSum returns the CRC-32C of a byte string that is followed by n zero bytes, from the sum of that string.
func appendZerosToSum(sum uint32, n int64) uint32 { return ^CombineSums(^sum, 0, n) }
