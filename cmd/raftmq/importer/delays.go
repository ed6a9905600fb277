package importer

import (
	"fmt"
	"time"

	"raftmq/commitlog/inspect"
	"raftmq/commitlog/quantity"
	"raftmq/commitlog/record"
)

// delays finds out which delay levels the broker had. A delayed message names only its level, but its unit in the
// consume queue has the time at which it is due.
type delays struct {
	progress map[int]int64 // by level: the first message that waits
	levels   map[int]*levelSamples
}

type levelSamples struct{ firstWaiting, last sample }

type sample struct {
	queueOffset, storeTime int64
	delay                  time.Duration // 0 if it is not known
}

func newDelays(t *rocketTables) *delays {
	return &delays{progress: t.delay, levels: map[int]*levelSamples{}}
}

func (d *delays) add(m *record.Message) {
	level := int(m.QueueID) + 1
	l := d.levels[level]
	if l == nil {
		l = &levelSamples{}
		d.levels[level] = l
	}
	l.last = sample{queueOffset: m.QueueOffset, storeTime: m.StoreTimestamp}
	if l.firstWaiting.storeTime == 0 && m.QueueOffset >= d.progress[level] {
		l.firstWaiting = l.last
	}
}

func (d *delays) addUnit(queueID int32, u inspect.Unit) {
	l := d.levels[int(queueID)+1]
	if l == nil {
		return
	}
	due := u.TagsCode
	if u.Ext != nil {
		due = u.Ext.TagsCode
	}
	for _, s := range []*sample{&l.firstWaiting, &l.last} {
		if s.storeTime > 0 && s.queueOffset == u.Index && due > s.storeTime {
			s.delay = time.Duration(due-s.storeTime) * time.Millisecond
		}
	}
}

// check compares the levels of the new cluster with those that messages had. If the levels were stated, messages that
// are delivered already do not count: the broker may have had other levels then.
func (d *delays) check(levels []time.Duration, stated bool, log *logContent, r *report) {
	var items []string
	for level, l := range d.levels {
		waiting := log.next(queueKey{record.ScheduleTopic, int32(level - 1)}) - l.firstWaiting.queueOffset
		if l.firstWaiting.storeTime == 0 {
			waiting = 0
		}
		if waiting == 0 && stated {
			continue
		}
		if level > len(levels) || level < 1 {
			items = append(items, fmt.Sprintf("level %d would not exist; %d messages wait and would never be delivered",
				level, waiting))
			continue
		}
		for _, s := range []sample{l.firstWaiting, l.last} {
			if s.delay != 0 && s.delay != levels[level-1] {
				items = append(items, fmt.Sprintf("level %d was %s and would be %s; %d messages wait", level,
					quantity.FormatDuration(s.delay), quantity.FormatDuration(levels[level-1]), waiting))
				break
			}
		}
	}
	r.lose(lossDelayLevels, "The broker's messages have other delay levels than the new cluster, where they cannot be "+
		"changed later", "Name the broker's configuration file (--broker-conf) or its levels (--message-delay-level)",
		items)
}
