package broker

import (
	"strings"
	"testing"

	"raftmq/commitlog/store"
)

// A pull can end with any status, as when its time is over while the bucket is away.
func TestEachStatusOfAReadHasARemark(t *testing.T) {
	for s := store.Found; !strings.HasPrefix(s.String(), "GetStatus("); s++ {
		if int(s) >= len(statusNames) || statusNames[s] == "" {
			t.Errorf("%v has no remark", s)
		}
	}
}
