package metadata

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

const startSection = 4

// startPart records where the log ended when a group stored its first offset in a topic. What is stored later belongs
// to the group, also in a queue in which it has no offset. A start that retention has passed is forgotten.
type startPart struct {
	mu     sync.RWMutex
	starts map[offsetKey]beginning
}

// beginning has a time only in a cluster with several broker groups; see command.Start.
type beginning struct{ phyOffset, millis int64 }

// start is an element of the section, which is a sorted JSON list.
type start struct {
	Topic     string `json:"t"`
	Group     string `json:"g"`
	PhyOffset int64  `json:"p"`
	Millis    int64  `json:"m,omitempty"`
}

// Start returns the physical offset from which on a topic's messages belong to a group. It returns false if the group
// is new to the topic. It returns 0 for a group that pops, which has an offset in each queue that it has begun with,
// and for a group of an earlier release.
func (t *BrokerGroup) Start(group, topic string) (phyOffset int64, begun bool) {
	start, begun := t.starts.get(group, topic)
	return start.phyOffset, begun || t.Level() >= command.LevelAccounted && t.HasOffsets(group, topic)
}

// noteStarts precedes a commit. All messages of a retry topic belong to its group, so that needs no start.
func (t *Tables) noteStarts(c command.OffsetsCommit, log command.Log) {
	if t.Level() < command.LevelAccounted {
		return
	}
	for _, o := range c.Offsets {
		if o.Offset >= 0 && !t.HasOffsets(o.Group, o.Topic) && !strings.HasPrefix(o.Topic, record.RetryPrefix) {
			t.starts.note(o.Group, o.Topic, log)
			t.Begins(o.Group, o.Topic, c.Millis)
		}
	}
}

func (p *startPart) get(group, topic string) (beginning, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	start, begun := p.starts[offsetKey{topic, group}]
	return start, begun
}

func (p *startPart) note(group, topic string, log command.Log) {
	p.change(group, topic, func(s *beginning) {
		if s.millis == 0 { // Otherwise it has begun in a share that is gone.
			_, s.phyOffset = log.Range()
		}
	})
}

func (p *startPart) change(group, topic string, edit func(*beginning)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.starts == nil {
		p.starts = map[offsetKey]beginning{}
	}
	start := p.starts[offsetKey{topic, group}]
	edit(&start)
	p.starts[offsetKey{topic, group}] = start
}

func (p *startPart) drop(match func(topic, group string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.starts, func(k offsetKey, _ beginning) bool { return match(k.topic, k.group) })
}

// trim forgets the starts that the log no longer has. One with a time stays, because other logs may reach further back.
// A start in a retry topic stays until that topic is deleted. It shows that a deleted consumer group has shared the
// topic, and retries of that group may have arrived after the start.
func (p *startPart) trim(minOffset int64, level command.Level) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.starts, func(k offsetKey, s beginning) bool {
		if level >= command.LevelFormerReaders && strings.HasPrefix(k.topic, record.RetryPrefix) {
			return false
		}
		return s.phyOffset <= minOffset && s.millis == 0
	})
}

func (p *startPart) Commands() command.Handlers { return nil } // a commit concerns other parts too

func (p *startPart) Capture() func([]byte) []byte {
	p.mu.RLock()
	defer p.mu.RUnlock()
	list := make([]start, 0, len(p.starts))
	for k, at := range p.starts {
		list = append(list, start{k.topic, k.group, at.phyOffset, at.millis})
	}
	return func(dst []byte) []byte {
		if len(list) == 0 {
			return dst
		}
		slices.SortFunc(list, func(a, b start) int {
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Group, b.Group))
		})
		text, _ := json.Marshal(list) // numbers and texts cannot fail
		return append(dst, text...)
	}
}

func (p *startPart) Restore(section []byte) (func(), error) {
	var list []start
	if len(section) > 0 && json.Unmarshal(section, &list) != nil ||
		slices.ContainsFunc(list, func(s start) bool { return s.PhyOffset < 0 }) {
		return nil, errors.New("metadata: the section of the groups' starts is malformed")
	}
	starts := make(map[offsetKey]beginning, len(list))
	for _, s := range list {
		starts[offsetKey{s.Topic, s.Group}] = beginning{s.PhyOffset, s.Millis}
	}
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.starts = starts
	}, nil
}
