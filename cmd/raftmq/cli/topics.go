package cli

import (
	"raftmq/fsm/metadata"
	"raftmq/transport/admin"
)

// ReservedNames are topics that a broker has by itself (spec: system topics), which a cluster's or
// group's own topic would collide with.
var ReservedNames = []string{metadata.AutoCreateTopic, metadata.SelfTestTopic, metadata.BenchmarkTopic,
	metadata.ScheduleTopic, metadata.OffsetMoved,
	metadata.HalfTopic, metadata.OpHalfTopic, metadata.CheckMaxTopic, metadata.TraceTopic}

// MaxTopicQueues is the most queues that the tools give a topic.
const MaxTopicQueues = admin.MaxTopicQueues
