package importer

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop/inflight"
)

// RocketMQ 5 writes a checkpoint for each POP and a message for each acknowledgement. They are timer messages to the
// revive topic, whose reader puts what lacks an acknowledgement into a retry topic of the group.
const (
	revivePrefix = record.SystemTopicPrefix + "REVIVE_LOG_"
	reviveGroup  = record.SystemGroupPrefix + "REVIVE_GROUP"
)

// pops finds the messages that groups have popped and not acknowledged. A group's consumer
// offset is behind those already.
type pops struct {
	tables     *rocketTables
	open       map[popKey]map[int64]bool // queue offsets
	unreadable int64
}

type popKey struct {
	Topic   string `json:"t"`
	Group   string `json:"c"`
	QueueID int32  `json:"q"`
	Start   int64  `json:"so"`
	Time    int64  `json:"pt"`
}

// popBody is a checkpoint (PopCheckPoint) or an acknowledgement (AckMsg, BatchAckMsg).
type popBody struct {
	popKey
	Count     uint8   `json:"n"`
	Distances []int64 `json:"d"`  // from Start; absent if they are 0 to Count-1
	Acked     int64   `json:"bm"` // a bit for each message
	Offset    int64   `json:"ao"`
	Offsets   []int64 `json:"aol"`
}

func newPops(t *rocketTables) *pops {
	return &pops{tables: t, open: map[popKey]map[int64]bool{}}
}

// add reports whether the message is a part of POP's state.
func (p *pops) add(m *record.Message) bool {
	due := strings.HasPrefix(string(m.Topic), revivePrefix)
	waits := string(m.Topic) == record.TimerTopic &&
		strings.HasPrefix(property(m, record.PropertyRealTopic), revivePrefix)
	if !due && !waits {
		return false
	}
	var b popBody
	if err := json.Unmarshal(m.Body, &b); err != nil {
		p.unreadable++
		return true
	}
	switch tag := property(m, record.PropertyTags); {
	case tag == "ck" && due:
		// The reader commits the offset of the last checkpoint that it has handled, not that of the next one.
		if last, ok := p.tables.offsets[string(m.Topic)+"@"+reviveGroup][m.QueueID]; ok && m.QueueOffset <= last {
			delete(p.open, b.popKey)
		}
	case tag == "ck" && property(m, "TIMER_ROLL_TIMES") == "":
		p.open[b.popKey] = b.unacknowledged()
	case tag == "ack":
		delete(p.open[b.popKey], b.Offset)
	case tag == "bAck":
		for _, offset := range b.Offsets {
			delete(p.open[b.popKey], offset)
		}
	}
	if len(p.open[b.popKey]) == 0 {
		delete(p.open, b.popKey)
	}
	return true
}

func (b *popBody) unacknowledged() map[int64]bool {
	offsets := map[int64]bool{}
	for i := range int(b.Count) {
		distance := int64(i)
		if i < len(b.Distances) {
			distance = b.Distances[i]
		}
		if b.Acked>>i&1 == 0 {
			offsets[b.Start+distance] = true
		}
	}
	return offsets
}

// put adds the modes and the unacknowledged messages to tables that have no consumer offsets yet. The time of these
// messages is over, so the new cluster delivers them again at once.
func (p *pops) put(into *metadata.Tables, src *source, log *logContent, r *report) error {
	p.putModes(into, src, r)
	open, counts, lost := map[inflight.Key][]int64{}, map[string]int{}, map[string]int64{}
	for k, offsets := range p.open {
		if isSecondKind(k.Topic, k.Group) {
			lost[k.Group] += int64(len(offsets))
			continue
		}
		for offset := range offsets {
			if offset >= 0 && offset < log.next(queueKey{k.Topic, k.QueueID}) && hasTopic(into, k.Topic) {
				key := inflight.KeyOf(k.Group, k.Topic, k.QueueID)
				open[key] = append(open[key], offset)
			}
		}
	}
	for k, offsets := range open {
		slices.Sort(offsets)
		offsets = slices.Compact(offsets)
		if err := into.Pop.Adopt(k, offsets, log.lastStore); err != nil {
			return fmt.Errorf("unacknowledged messages of group %s in %s: %w", k.Group, k.Stored(), err)
		}
		counts[k.Group] += len(offsets)
	}
	var items []string
	for group, n := range counts {
		items = append(items, fmt.Sprintf("group %s: %d messages", group, n))
	}
	r.list("pop-unacknowledged", "These messages were popped and not acknowledged. They are delivered again", items)
	p.reportLost(lost, src, log, r)
	return nil
}

func (p *pops) putModes(into *metadata.Tables, src *source, r *report) {
	if src.conf.pop {
		for key := range p.tables.offsets {
			if topic, group, _ := strings.Cut(key, "@"); !strings.HasPrefix(topic, record.RetryPrefix) &&
				!record.IsSystemGroup(group) {
				name := inflight.Subscription{Topic: topic, Group: group}
				_ = into.Pop.SetMode(inflight.Mode{Subscription: name, Pop: true})
			}
		}
		r.say("pop-default", src.conf.path+" has defaultMessageRequestMode=POP. Each group gets that mode for the "+
			"topics in which it has offsets. Set it for others with raftmq group mode.")
	}
	for _, m := range p.tables.modes {
		_ = into.Pop.SetMode(m)
	}
}

// isSecondKind reports whether a topic is a group's retry topic as enableRetryTopicV2 names it.
func isSecondKind(topic, group string) bool {
	return strings.HasPrefix(topic, record.RetryPrefix+group+"+")
}

func (p *pops) reportLost(lost map[string]int64, src *source, log *logContent, r *report) {
	for key, offsets := range p.tables.offsets {
		topic, group, _ := strings.Cut(key, "@")
		if q := log.queues[queueKey{topic, 0}]; isSecondKind(topic, group) && q != nil &&
			q.next > max(offsets[0], q.first) {
			lost[group] += q.next - max(offsets[0], q.first)
		}
	}
	var items []string
	for group, n := range lost {
		items = append(items, fmt.Sprintf("group %s: %d messages are in retry topics of enableRetryTopicV2", group, n))
	}
	if p.unreadable > 0 {
		items = append(items, fmt.Sprintf("%d records of POP's state cannot be read", p.unreadable))
	}
	if src.has("kvStore") {
		items = append(items, "kvStore may hold messages that are not acknowledged, and is not read")
	}
	r.lose(lossPop, "Some messages that were popped and not acknowledged cannot be imported. They are never "+
		"delivered again", "Let the groups acknowledge all messages on RocketMQ", items)
}
