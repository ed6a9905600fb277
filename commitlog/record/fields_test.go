package record

import (
	"encoding/binary"
	"math"
	"strings"
	"testing"
)

func TestFieldsGiveOnlyZerosAfterAMalformedField(t *testing.T) {
	largest := string(AppendNumbers(nil, math.MaxInt64))
	negative := string(binary.AppendUvarint(nil, math.MaxInt64+1))
	overlong := strings.Repeat("\xff", 10) + "\x01"
	for _, c := range []struct {
		encoded     string
		number      int64
		text        string
		more, whole bool
	}{
		{largest + "\x02ab", math.MaxInt64, "ab", false, true},
		{"\x00\x00", 0, "", false, true},
		{"\x07\x01ab", 7, "a", true, false},
		{"\x07\x03ab", 7, "", false, false},
		{"\x07", 7, "", false, false},
		{"\x87", 0, "", false, false},
		{negative + "\x01a", 0, "", false, false},
		{overlong + "\x01a", 0, "", false, false},
	} {
		in := NewFields([]byte(c.encoded))
		number, text := in.Number(), string(in.Text())
		if number != c.number || text != c.text || in.More() != c.more || in.Whole() != c.whole {
			t.Errorf("%q has %d and %q; more: %t, whole: %t", c.encoded, number, text, in.More(), in.Whole())
		}
	}
}
