package operator

import (
	"errors"
	"testing"
)

// trimmedLog begins at 100, and cannot read the bytes below readable.
type trimmedLog struct{ readable int64 }

func (trimmedLog) LogRange() (low, end int64) { return 100, 300 }

func (l trimmedLog) Checksum(from, to int64) (uint32, error) {
	if from < l.readable {
		return 0, errors.New("unreadable")
	}
	return uint32(to - from), nil
}

func TestAChecksumFollowsATrimButReportsDamage(t *testing.T) {
	if from, sum, err := checksumRetained(trimmedLog{100}, 0, 300); from != 100 || sum != 200 || err != nil {
		t.Errorf("after a trim: from %d, checksum %d, %v", from, sum, err)
	}
	if _, _, err := checksumRetained(trimmedLog{150}, 0, 300); err == nil {
		t.Error("damage in the retained log is not reported")
	}
}
