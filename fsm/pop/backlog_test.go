package pop

import (
	"context"
	"testing"
	"time"

	"raftmq/commitlog/store"
	"raftmq/scripts/testkit"
)

// slowDisk takes a second for each read.
type slowDisk struct{ *store.Store }

func (d slowDisk) Get(req *store.GetRequest, res *store.GetResult) {
	time.Sleep(time.Second)
	d.Store.Get(req, res)
}

func TestALookTellsHowFarBehindAndHowSlowItsReadsAre(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		c.topic("T", 2)
		c.expect("")
		c.send("T", 0, "expired")
		c.send("T", 0, "m")
		c.send("T", 1, "m")
		c.expire(1)
		c.readFrom(slowDisk{c.store})
		older := c.engine.cfg.Queues.BytesBehind([]byte("T"), 0, 1)
		newer := c.engine.cfg.Queues.BytesBehind([]byte("T"), 1, 0)
		var got [4]int64
		c.engine.cfg.Pace = func(_ context.Context, l Look) error {
			least, mean := l.Behind()
			took, behind := l.Read()
			got = [4]int64{least, mean, int64(took / time.Second), behind}
			return nil
		}
		c.expect("m m")
		if want := [4]int64{newer, (older + newer) / 2, 2, older}; got != want {
			t.Errorf("the least, the mean, the seconds and the distance read are %v, want %v", got, want)
		}
	})
}
