package importer

import (
	"encoding/json"
	"fmt"
	"strings"

	"raftmq/commitlog/record"
)

// RocketMQ 5 writes a checkpoint for each POP and a message for each acknowledgement. They are timer messages to the
// revive topic, whose reader puts what lacks an acknowledgement into a retry topic of the group.
const (
	revivePrefix = record.SystemTopicPrefix + "REVIVE_LOG_"
	reviveGroup  = record.SystemGroupPrefix + "REVIVE_GROUP"
)

// pops finds the groups that consume with POP, and the messages that they have not acknowledged. A group's consumer
// offset is behind those already.
type pops struct {
	tables     *rocketTables
	open       map[popKey]map[int64]bool // queue offsets
	groups     map[string]bool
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
	return &pops{tables: t, open: map[popKey]map[int64]bool{}, groups: map[string]bool{}}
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
	p.groups[b.Group] = true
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

func (p *pops) check(src *source, log *logContent, r *report) {
	for _, group := range p.tables.popGroups {
		p.groups[group] = true
	}
	open, retries := map[string]int{}, map[string]int64{}
	for k, offsets := range p.open {
		open[k.Group] += len(offsets)
	}
	for key, offsets := range p.tables.offsets {
		topic, group, _ := strings.Cut(key, "@")
		if retry := record.RetryPrefix + group; strings.HasPrefix(topic, retry+"_") ||
			strings.HasPrefix(topic, retry+"+") {
			if q := log.queues[queueKey{topic, 0}]; q != nil && q.next > max(offsets[0], q.first) {
				retries[group] += q.next - max(offsets[0], q.first)
				p.groups[group] = true
			}
		}
	}
	var items []string
	for group := range p.groups {
		items = append(items, fmt.Sprintf("group %s: %d messages are not acknowledged, %d wait in POP retry topics",
			group, open[group], retries[group]))
	}
	if p.unreadable > 0 {
		items = append(items, fmt.Sprintf("%d records of POP's state cannot be read", p.unreadable))
	}
	if src.conf.pop {
		items = append(items, "all groups: "+src.conf.path+" has defaultMessageRequestMode=POP")
	}
	if src.has("kvStore") {
		items = append(items, "kvStore may hold messages that are not acknowledged, and is not read")
	}
	r.lose(lossPop, "Groups consume with POP, which RaftMQ does not serve. They get no messages until their consumers "+
		"pull, and none of those counted here", "Let the groups acknowledge all messages on RocketMQ, and change "+
		"their consumers to pull (setClientRebalance(true))", items)
}
