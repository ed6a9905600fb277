package record

import "testing"

// Stored half messages have the mark, so it must not change.
func TestSenderMarkFormat(t *testing.T) {
	if got := SenderMark("abc"); got != "ba7816bf8f01cfea" {
		t.Error(got)
	}
}
