package command

import (
	"math"
	"testing"
)

func TestTheQuotaOfALiteConsumer(t *testing.T) {
	for want, setting := range map[int32]*int32{
		2000: nil, math.MaxInt32: new(int32(-1)), 0: new(int32(0)), 7: new(int32(7)),
	} {
		if got := (LiteGroup{LiteClientQuota: setting}).ClientQuota(); got != want {
			t.Errorf("the quota is %d, want %d", got, want)
		}
	}
}
