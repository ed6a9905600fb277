package age

import (
	"testing"
	"time"
)

func TestADeletedVisitorMustLeaveTheMetrics(t *testing.T) {
	page := []byte(`go_goroutines 276
raftmq_consumer_dead_letters{consumer_group="visitor-00098-late"} 0
raftmq_consumer_dead_letters{consumer_group="visitor-00022-behind"} 0
`)
	now := time.Now()
	d := deletions{"visitor-00021": now.Add(-time.Hour), "visitor-00022": now}
	if err := d.checkForgotten(page, now.Add(forgetTime)); err != nil {
		t.Errorf("soon after the deletion: %v", err)
	}
	if d.checkForgotten(page, now.Add(forgetTime+time.Second)) == nil {
		t.Error("a consumer group that has outlasted its visitor is not noticed")
	}
}
