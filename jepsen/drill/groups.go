package drill

import (
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"raftmq/jepsen/nemesis"
	"raftmq/jepsen/workload"
)

// groupDrills are incidents of consumer groups.
func groupDrills() []Drill {
	return []Drill{{
		Name:   "consumer-fails",
		About:  "a stock consumer fails every message",
		Signs:  []Sign{groupSign("RaftMQConsumerFailing", "is failing", "failing")},
		panels: []string{"Failures by consumer group", "Retries that wait", "Consumer groups in trouble"},
		stock:  true,
		cause:  failEverything,
	}, {
		Name:   "dead-letters",
		About:  "a stock consumer gives up seven messages",
		Signs:  []Sign{groupSign("RaftMQDeadLetters", "has dead letters", "dead letters")},
		panels: []string{"Dead letters by consumer group", "Dead letters that wait"},
		flags:  []string{"--message-delay-level", "1s 1s 1s 1s"},
		stock:  true,
		cause:  poisonMessages,
	}, {
		Name:    "consumer-behind",
		About:   "a group has had no consumer for eleven minutes",
		Signs:   []Sign{groupSign("RaftMQConsumerBehind", "is behind", "behind")},
		panels:  []string{"Lag in time", "Lag in messages", "Longest consumer lag"},
		prepare: adjustableClocks,
		cause:   leaveBehind,
	}, {
		Name:   "series-limit",
		About:  "groups need more series than --metrics-max-series allows",
		Signs:  []Sign{{Alert: "RaftMQSeriesOmitted", status: `--metrics-max-series`}},
		panels: []string{"Series left out"},
		flags:  []string{"--metrics-max-series", "30"},
		cause:  addGroups,
	}}
}

// groupSign is a sentence about the sick group in the status, and a badge in its row on the console.
func groupSign(alert, sentence, badge string) Sign {
	return Sign{
		Alert:   alert,
		labels:  ofGroup(sickGroup),
		status:  "consumer group " + sickGroup + " .*" + sentence,
		console: sickGroup + `\s+[a-z ]*` + badge,
	}
}

func failEverything(s *site) (cure func()) {
	var mended atomic.Bool
	s.consume(sickGroup, 16, func(workload.Delivery) bool { return mended.Load() })
	return func() { mended.Store(true) }
}

func poisonMessages(s *site) (cure func()) {
	var mended atomic.Bool
	s.consume(sickGroup, 1, func(d workload.Delivery) bool { return d.Value != "poison" || mended.Load() })
	_, err := s.try(strings.Repeat("poison|\n", 7), "produce", "--topic", topic)
	s.must(err)
	return func() {
		mended.Store(true)
		s.raftmq("dlq", "resend", sickGroup)
	}
}

// leaveBehind lets eleven minutes pass by the nodes' clocks.
func leaveBehind(s *site) (cure func()) {
	s.readOne(sickGroup)
	for _, n := range s.cluster.Nodes() {
		s.must(nemesis.SetClock(n, 11*time.Minute))
	}
	return func() { s.consume(sickGroup, 16, acceptAll) }
}

func addGroups(s *site) (cure func()) {
	for i := range 16 {
		s.readOne(fmt.Sprint("report-", i))
	}
	return func() {
		for _, n := range s.cluster.Nodes() {
			s.restart(n, "--metrics-max-series", "1000")
		}
	}
}
