package lite

import (
	"fmt"
	"testing"

	"raftmq/commitlog/liteindex"
)

func TestAPageNeedsMemoryForTwiceItsLimit(t *testing.T) {
	best := selection{limit: 3}
	for i := 99; i >= 0; i-- {
		best.add(&liteindex.Stream{Name: fmt.Appendf(nil, "%02d", i)})
		if len(best.streams) > 6 {
			t.Fatalf("the selection keeps %d streams", len(best.streams))
		}
	}
	best.cut()
	if len(best.streams) != 3 || string(best.streams[0].Name) != "00" || string(best.streams[2].Name) != "02" {
		t.Errorf("the page is %+v", best.streams)
	}
}
