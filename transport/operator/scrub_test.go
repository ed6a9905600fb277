package operator

import (
	"errors"
	"strings"
	"testing"

	"raftmq/transport/api"
)

func TestScrubThatIsOff(t *testing.T) {
	off := New(Config{Self: api.NodeStatus{NodeID: "n1"}})
	if _, err := off.scrub(t.Context(), struct{}{}); !errors.Is(err, ErrRefused) ||
		!strings.Contains(err.Error(), "--scrub-rate 0") {
		t.Errorf("a scrub that is off: %v", err)
	}
}
