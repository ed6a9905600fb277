package record

import "encoding/binary"

// The formats of lite topics consist of numbers, which are unsigned varints, and of texts, which follow their length.

// AppendNumbers appends numbers that are not negative.
func AppendNumbers(dst []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	return dst
}

// AppendText appends a text with its length.
func AppendText[T string | []byte](dst []byte, text T) []byte {
	return append(AppendNumbers(dst, int64(len(text))), text...)
}

// Fields reads numbers and texts. After a malformed field it returns only zeros, and Whole is false.
type Fields struct {
	rest      []byte
	malformed bool
}

// NewFields returns a reader of some bytes.
func NewFields(b []byte) Fields { return Fields{rest: b} }

// Number reads a number.
func (f *Fields) Number() int64 {
	n, size := binary.Uvarint(f.rest)
	if size <= 0 || int64(n) < 0 {
		*f = Fields{malformed: true}
		return 0
	}
	f.rest = f.rest[size:]
	return int64(n)
}

// Length reads the length of a list whose elements take at least one byte each.
func (f *Fields) Length() int {
	n := f.Number()
	if n > int64(len(f.rest)) {
		*f = Fields{malformed: true}
		return 0
	}
	return int(n)
}

// Text reads a text as a view.
func (f *Fields) Text() (text []byte) {
	n := f.Length()
	text, f.rest = f.rest[:n], f.rest[n:]
	return text
}

// More reports whether bytes are left.
func (f *Fields) More() bool { return len(f.rest) > 0 }

// Whole reports whether all bytes were read, and all fields were well-formed.
func (f *Fields) Whole() bool { return !f.malformed && !f.More() }
