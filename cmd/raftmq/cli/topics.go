package cli

import "raftmq/transport/admin"

// MaxTopicQueues is the most queues that the tools give a topic.
const MaxTopicQueues = admin.MaxTopicQueues
