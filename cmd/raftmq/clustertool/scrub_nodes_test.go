package clustertool

import (
	"testing"

	"raftmq/transport/survey"
)

func TestScrubWithoutAnAnswer(t *testing.T) {
	if err := scrubNodes(t.Context(), t.Output(), []survey.Node{{
		Address: "somewhere",
		Error:   "refused",
	}}, ""); err == nil || err.Error() != "somewhere: no answer (refused): start the node, or name another address" {
		t.Errorf("a node that does not answer: %v", err)
	}
}
