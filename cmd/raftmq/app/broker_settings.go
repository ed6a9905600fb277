package app

import (
	"fmt"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/quantity"
	"raftmq/commitlog/record"
	"raftmq/fsm/timer"
)

var brokerSettings = settings{
	{
		Name:     "max-message-size",
		RocketMQ: "maxMessageSize",
		Kind:     setting.Size(setting.KiB, 7*setting.MiB), // far below what one Raft command may be, with properties
		Default:  "4MiB",
		Help:     "Maximum size of a message body, and of a batch. Small segments lower the default",
		Check: func(c *config.Node) *conflict {
			most := maxBodyInSegment(c.MappedFileSizeCommitLog)
			if c.MaxMessageSize <= most {
				return nil
			}
			return &conflict{
				With: "mapped-file-size-commit-log",
				Reason: fmt.Sprintf(
					"a message must fit a segment with its properties; allowed: at most %s", quantity.FormatSize(most)),
			}
		},
	},
	{
		Name:    "hold-writes",
		Kind:    setting.Duration(0, 2500*time.Millisecond, 0), // below the 3 s that clients wait
		Default: "1s",
		Help:    "Time that a write waits for a leader during an election before it is refused",
	},
	{
		Name:    "forward-writes",
		Kind:    setting.Bool(),
		Default: "false",
		Help:    "Forward writes from followers to the leader instead of refusing them",
	},
	{
		Name:     "auto-create-topic",
		RocketMQ: "autoCreateTopicEnable",
		Kind:     setting.Bool(),
		Default:  "true",
		Change:   setting.Never,
		Help:     "Create unknown topics at the first send",
	},
	{
		Name:     "auto-create-group",
		RocketMQ: "autoCreateSubscriptionGroup",
		Kind:     setting.Bool(),
		Default:  "true",
		Change:   setting.Never,
		Help:     "Create unknown consumer groups at their first heartbeat",
	},
	{
		Name:     "default-topic-queues",
		RocketMQ: "defaultTopicQueueNums",
		Kind:     setting.Number(1, cli.MaxTopicQueues),
		Default:  "8",
		Change:   setting.Never,
		Help:     "Maximum number of queues of an automatically created topic",
	},
	{
		Name:     "message-delay-level",
		RocketMQ: "messageDelayLevel",
		Kind:     setting.Text("delays", "durations such as 1s 5m 2h 1d, separated by spaces", delayLevels).Several(),
		Default:  record.DefaultDelayLevels,
		Change:   setting.Never,
		Help:     "Delays of levels 1, 2 and so on",
	},
	{
		Name:     "timer-max-delay",
		RocketMQ: "timerMaxDelaySec",
		Kind:     setting.Duration(time.Second, timer.Longest, time.Second).Or0("3d, and 24h over gRPC"),
		Default:  "0",
		Help:     "How far ahead a timer message may be due. Use the same value on all nodes",
	},
	{
		Name:    "timer-max-disk-percent",
		Kind:    setting.Percent(1, 100),
		Default: "25",
		Help:    "Share of the leader's disk that waiting timer messages may take; further ones are refused",
	},
	{
		Name:    "max-lite-topics",
		Kind:    setting.Number(1, 100_000_000).Or0("one for each 2 KiB of the memory limit, at most 2000000"),
		Default: "0",
		Help: "Maximum number of lite topics in the broker group, and of subscriptions to them. Use the same value " +
			"on all nodes",
	},
	{
		Name:     "transaction-timeout",
		RocketMQ: "transactionTimeOut",
		Kind:     setting.Duration(100*time.Millisecond, setting.Day, time.Millisecond),
		Default:  "6s",
		Change:   setting.WhileRunning,
		Help:     "Age at which a producer is first asked about the outcome of a transaction",
	},
	{
		Name:     "transaction-check-interval",
		RocketMQ: "transactionCheckInterval",
		Kind:     setting.Duration(100*time.Millisecond, setting.Day, time.Millisecond),
		Default:  "1m",
		Change:   setting.WhileRunning,
		Help:     "Time between checks of an open transaction",
	},
	{
		Name:     "transaction-check-max",
		RocketMQ: "transactionCheckMax",
		Kind:     setting.Number(1, 1000),
		Default:  "15",
		Change:   setting.WhileRunning,
		Help:     "Number of checks after which a transaction is given up",
	},
	{
		Name:     "trace-topic-enable",
		RocketMQ: "traceTopicEnable",
		Kind:     setting.Bool(),
		Default:  "false",
		Help: "Create RMQ_SYS_TRACE_TOPIC for clients with message tracing, and mark messages so that consumers " +
			"of 5.3.3 trace them",
	},
}

var logSettings = settings{
	{
		Name:    "log-level",
		Kind:    setting.Word("trace", "debug", "info", "warn|warning", "error"),
		Default: "info",
		Help:    "Least severe level that is logged",
	},
	{
		Name:    "log-format",
		Kind:    setting.Word(logText, logJSON),
		Default: logText,
		Help:    "Format of log lines on standard error",
	},
	{
		Name:    "metrics-max-series",
		Kind:    setting.Number(0, 10_000_000),
		Default: "20000",
		Help: "Maximum number of time series by topic and consumer group in the leader's /metrics; 0 turns them off. " +
			"raftmq_metrics_omitted_series counts the series beyond the limit",
	},
	{
		Name:   "test-clock-offset-file",
		Kind:   setting.Text("file", "a file", func(text string) (string, error) { return text, nil }),
		Hidden: true,
		Help:   "For RaftMQ's own tests: file that says how far this node's clock is off",
	},
}

// maxBodyInSegment is the largest body whose record surely fits a segment: beside it there are the
// properties (32,767 bytes), the fixed fields, the topic and a blank's head.
func maxBodyInSegment(segmentSize int64) int64 { return max(segmentSize-33*setting.KiB, 0) }

func delayLevels(text string) (string, error) {
	text = strings.Join(quantity.SplitList(text), " ")
	_, err := record.ParseDelayLevels(text)
	return text, err
}
