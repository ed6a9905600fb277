package api

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
)

// Values of DiskOutlook.State.
const (
	DiskFine     = "fine"
	DiskFilling  = "filling"
	DiskDeleting = "deleting"
	DiskRefusing = "refusing"
)

// DiskOutlook says how near a node's disk is to costing messages.
type DiskOutlook struct {
	State string `json:"state"`
	// Above LimitPercent, unexpired messages are deleted if Deletes is set, and otherwise new messages are refused.
	UsedPercent  int  `json:"usedPercent"`
	LimitPercent int  `json:"limitPercent"`
	Deletes      bool `json:"deletes"`
	// SecondsLeft is the time until the disk reaches the limit at BytesPerSecond, or -1 if it does not.
	SecondsLeft    int64 `json:"secondsLeft"`
	BytesPerSecond int64 `json:"bytesPerSecond,omitempty"`
	// AtRisk has the unread messages in the older half of the log, which would be deleted first.
	AtRisk *LossList `json:"atRisk,omitempty"`
	// RaftDiskFull says that messages are refused because of the disk of --raft-dir, not of the one described here.
	RaftDiskFull bool `json:"raftDiskFull,omitempty"`
	// Tiered says that old segments move to the bucket.
	Tiered bool `json:"tiered,omitempty"`
	// DeletionWaitsFor says why the leader does not delete segments that are due.
	DeletionWaitsFor string `json:"deletionWaitsFor,omitempty"`
}

// Loss counts messages of a topic that were or would be deleted before a group has consumed them. Group is empty for
// messages that wait in the broker.
type Loss struct {
	Group    string `json:"group,omitempty"`
	Topic    string `json:"topic"`
	Messages int64  `json:"messages"`
	// ByDisk of the messages were deleted because the disk was full, and the others because they had expired.
	ByDisk int64 `json:"byDisk,omitempty"`
	// LastMillis is the time of the last loss, in Unix milliseconds.
	LastMillis int64 `json:"lastMillis,omitempty"`
}

// LossIsRecent is how long a loss counts as a problem. It stays on record afterwards.
const LossIsRecent = 24 * time.Hour

// GroupLosses adds up what a group has lost since it was created.
type GroupLosses struct {
	// Lost counts messages that were deleted before the group had consumed them, LostByDisk as in Loss.
	Lost       int64 `json:"lost"`
	LostByDisk int64 `json:"lostByDisk,omitempty"`
	// LastLossMillis is the time of the last loss. LostRecently says that it is within LossIsRecent.
	LastLossMillis int64 `json:"lastLossMillis,omitempty"`
	LostRecently   bool  `json:"lostRecently,omitempty"`
}

// AddLosses adds those of another topic or broker group.
func (g *GroupLosses) AddLosses(o GroupLosses) {
	g.Lost += o.Lost
	g.LostByDisk += o.LostByDisk
	g.LastLossMillis = max(g.LastLossMillis, o.LastLossMillis)
	g.LostRecently = g.LostRecently || o.LostRecently
}

// LossList has the largest losses first. More is the number of further ones.
type LossList struct {
	Losses []Loss `json:"losses"`
	More   int    `json:"more,omitempty"`
}

// LossReason says why some messages were deleted, of which byDisk had not expired. A purge counts as expiry:
// these words are released, and scripts read them.
func LossReason(messages, byDisk int64) string {
	switch byDisk {
	case 0:
		return "expired"
	case messages:
		return "disk full"
	}
	return fmt.Sprintf("%d disk full, %d expired", byDisk, messages-byDisk)
}

func (l Loss) String() string {
	switch {
	case l.Topic == record.HalfTopic:
		return fmt.Sprintf("%d of open transactions", l.Messages)
	case l.Group == "" && l.Topic == record.CheckMaxTopic:
		return fmt.Sprintf("%d of transactions that were given up", l.Messages)
	case l.Group == "":
		return fmt.Sprintf("%d delayed or waiting for a retry", l.Messages)
	case l.Topic == record.DLQPrefix+l.Group:
		return fmt.Sprintf("%d dead letters of group %s", l.Messages, l.Group)
	}
	return fmt.Sprintf("%d of group %s in %s", l.Messages, l.Group, l.Topic)
}

// Describe names the first few losses, each by a function.
func (l *LossList) Describe(each func(Loss) string) string {
	const most = 5
	var names []string
	for _, loss := range l.Losses[:min(len(l.Losses), most)] {
		names = append(names, each(loss))
	}
	if more := len(l.Losses) - len(names) + l.More; more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

// Problem says what happens to the disk, who would lose messages and what to do. It is empty if all is well.
func (o *DiskOutlook) Problem() string {
	if o == nil || o.State == DiskFine {
		return ""
	}
	if o.RaftDiskFull {
		return "the disk of --raft-dir is full and new messages are refused. Free or add space there; deleting " +
			"messages frees none"
	}
	space := "Free or add disk space, or keep messages for a shorter time (raftmq config set file-reserved-time)"
	if o.Tiered {
		space = "Old segments leave the disk only for the bucket: see whether offloading works, or free or add " +
			"disk space"
	}
	used := fmt.Sprintf("the disk is %d %% full", o.UsedPercent)
	if !o.Deletes {
		if o.State == DiskRefusing {
			return used + " and new messages are refused. No unexpired message is deleted. " + space
		}
		return fmt.Sprintf("%s. Above %d %% new messages are refused%s. %s", used, o.LimitPercent, o.when(), space)
	}
	text := fmt.Sprintf("%s. Above %d %% the oldest messages are deleted, read or not%s", used, o.LimitPercent,
		o.when())
	if o.State == DiskDeleting {
		text = fmt.Sprintf("%s, and the oldest messages are being deleted, read or not, to keep it at %d %%", used,
			o.LimitPercent)
	}
	risk := "No group has unread messages among those that would go first, and the newest segment's worth of " +
		"messages always stays"
	if o.AtRisk != nil {
		risk = "Unread messages that would go first: " + o.AtRisk.Describe(Loss.String)
	}
	return text + ". " + risk + ". " + space + ", or refuse new messages instead (raftmq config set " +
		"clean-file-forcibly-enable false)"
}

func (o *DiskOutlook) when() string {
	left := time.Duration(o.SecondsLeft) * time.Second
	var text string
	switch {
	case left < 0:
		return "; at the present rate it stays below that"
	case left == 0:
		return "; that can begin at any moment"
	case left < 2*time.Minute:
		text = fmt.Sprintf("%d s", o.SecondsLeft)
	case left < 2*time.Hour:
		text = fmt.Sprintf("%.0f minutes", left.Minutes())
	default:
		text = fmt.Sprintf("%.0f hours", left.Hours())
	}
	return fmt.Sprintf("; at %s/s that begins in about %s", FormatBytes(o.BytesPerSecond), text)
}

// FormatBytes formats a size with a rounded number and its unit.
func FormatBytes(n int64) string {
	for _, u := range []struct {
		name  string
		bytes int64
	}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}} {
		if n >= u.bytes {
			return strconv.FormatFloat(float64(n)/float64(u.bytes), 'f', 1, 64) + " " + u.name
		}
	}
	return strconv.FormatInt(n, 10) + " B"
}
