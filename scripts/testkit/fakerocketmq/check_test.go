package fakerocketmq

import (
	"testing"

	"raftmq/scripts/testkit"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

func TestFakesBehaveLikeRocketMQ(t *testing.T) {
	for _, version := range []int32{remoting.Version4_9_4, remoting.Version5_3_3} {
		testkit.Bubble(t, func(t *testing.T) {
			n := NewNameServer(testkit.Listen(t), version)
			defer n.Close()
			b := NewBroker(testkit.Listen(t), "broker-a", n)
			defer b.Close()
			ctx := client.With(t.Context(), client.Options{Dial: testkit.DialContext})
			if err := Check(ctx, n.Address(), b.Address(), version); err != nil {
				t.Errorf("%s: %v", remoting.VersionName(version), err)
			}
		})
	}
}
