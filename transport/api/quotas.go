package api

import (
	"fmt"
	"slices"

	"raftmq/fsm/command"
)

// ListQuotas returns the quotas that the user may see, with their use.
var ListQuotas = declare(Operation[Empty, QuotaList]{
	Code:     9150,
	Name:     "LIST_QUOTAS",
	ServedBy: Leader,
	For:      Users,
})

// ChangeQuotas sets and deletes quotas.
var ChangeQuotas = declare(Operation[command.QuotasChange, Empty]{
	Code:         9151,
	Name:         "CHANGE_QUOTAS",
	ServedBy:     HomeLeader,
	For:          Administrators,
	CheckedAgain: true,
	Changes:      true,
})

// QuotaList is the answer to ListQuotas.
type QuotaList struct {
	Quotas []QuotaUse `json:"quotas"`
}

// QuotaUse is a quota with what its topics use.
type QuotaUse struct {
	command.Quota
	Stored int64 `json:"stored"`
	// SendRate is in bytes per second, over the last 10 seconds.
	SendRate   int64 `json:"sendRate"`
	Queues     int64 `json:"queues"`
	LiteTopics int64 `json:"liteTopics,omitempty"`
	// Slowed and Refused count requests at the leader, since its start. Refusing says that it has refused one within
	// the last minute.
	Slowed   int64 `json:"slowed"`
	Refused  int64 `json:"refused"`
	Refusing bool  `json:"refusing,omitempty"`
	// Counting says that Stored is not exact yet, because the leader has just started.
	Counting bool `json:"counting,omitempty"`
}

// TimerShare is the name under which status and metrics report the share of the disk for waiting timer messages.
const TimerShare = "(timers)"

// TopicSize is what a topic takes in the commit log.
type TopicSize struct {
	Topic string `json:"topic"`
	Bytes int64  `json:"bytes"`
}

// QuotaWarnPercent is the use of a limit from which on it is a problem.
const QuotaWarnPercent = 80

// Limit is one limit of a quota with its use.
type Limit struct {
	Flag      string // of raftmq quota set
	Used, Max int64
	format    func(int64) string
}

// Limits returns the stored bytes, the rate, the queues and the lite topics, also if they have no limit.
func (u *QuotaUse) Limits() [4]Limit {
	return [4]Limit{
		{"max-stored", u.Stored, u.MaxStored, FormatBytes},
		{"max-send-rate", u.SendRate, u.MaxSendRate, func(n int64) string { return FormatBytes(n) + "/s" }},
		{"max-queues", u.Queues, u.MaxQueues, func(n int64) string { return fmt.Sprint(n) }},
		{"max-lite-topics", u.LiteTopics, u.MaxLiteTopics, func(n int64) string { return fmt.Sprint(n) }},
	}
}

// Near reports whether the limit is nearly reached, or reached.
func (l Limit) Near() bool {
	return l.Max > 0 && 100*float64(l.Used) >= QuotaWarnPercent*float64(l.Max)
}

func (l Limit) String() string {
	if l.Max == 0 {
		return l.format(l.Used)
	}
	return l.format(l.Used) + " of " + l.format(l.Max)
}

// QuotaState says whether a quota needs attention.
type QuotaState int

// The states. Their numbers are the values of a metric.
const (
	QuotaOK QuotaState = iota
	QuotaNearlyFull
	QuotaRefusing
)

// State returns the state of a quota.
func (u *QuotaUse) State() QuotaState {
	switch limits := u.Limits(); {
	case u.Refusing:
		return QuotaRefusing
	case slices.ContainsFunc(limits[:], Limit.Near):
		return QuotaNearlyFull
	}
	return QuotaOK
}

// StateText is the state in words: "ok", "nearly full", "full" or "refusing".
func (u *QuotaUse) StateText() string {
	for _, l := range u.Limits() {
		if l.Max > 0 && l.Used >= l.Max && !u.Refusing {
			return "full"
		}
	}
	return [...]string{"ok", "nearly full", "refusing"}[u.State()]
}
