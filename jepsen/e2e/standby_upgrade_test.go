package e2e

import (
	"slices"
	"testing"
	"time"

	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// publishLengths is how many queues a stock producer gets from each node, 0 from one that gives no route.
func (s *scriptCluster) publishLengths(topic string) (lengths []int32) {
	for _, addr := range s.addrs() {
		nodes := client.NewCluster([]string{addr})
		cmd := &remoting.Command{Code: remoting.RequestGetRouteInfoByTopic}
		cmd.Set("topic", topic)
		var route remoting.TopicRouteData
		var length int32
		if resp, err := nodes.InvokeAny(s.t.Context(), cmd); err == nil && route.Decode(resp.Body) == nil {
			for _, q := range route.QueueDatas {
				length += q.WriteQueueNums
			}
		}
		_ = nodes.Close()
		lengths = append(lengths, length)
	}
	return lengths
}

// TestUpgradeKeepsStandbyNames: a cluster of the release that gave each topic a standby name keeps them. Producers get
// lists of the same length from nodes of both versions, and the length changes once, with the feature level.
func TestUpgradeKeepsStandbyNames(t *testing.T) {
	nightly(t)
	t.Parallel()
	s := startScript(t, releasedBinary(t, secondRelease), "--mapped-file-size-commit-log", "16MiB")
	topic := topicName(t)
	s.tool("topic", "create", topic, "--queues", "5")
	await := func(when string, length int32) {
		t.Helper()
		eventually(t, time.Minute, when, func() bool {
			return slices.Equal(s.publishLengths(topic), []int32{length, length, length})
		})
	}
	await("7 queues from the release", 7)
	for _, node := range []string{"2", "1", "3"} {
		s.roll(serverBin(t), node)
		await("7 queues after the restart of n"+node, 7)
	}
	s.tool("cluster", "upgrade")
	await("10 queues at the new level", 10)
	s.roll(s.bin, "1", "2", "3")
	await("10 queues after further restarts", 10)
}
