package metadata

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// Closing says that a share is not open, and from when on it refuses sends. The zero value is an open share.
type Closing struct {
	State  command.ShareState
	Millis int64
}

// text is what SharesNamespace holds, as in "closed 1798346400000".
func (c Closing) text() string {
	if c.State == command.ShareOpen {
		return ""
	}
	return fmt.Sprint(c.State, " ", c.Millis)
}

func (t *catalog) closing(topic string) (c Closing) {
	if text, ok := t.own.get(SharesNamespace, topic); ok {
		state, millis, _ := strings.Cut(text, " ")
		c.State = command.ShareState(state)
		c.Millis, _ = strconv.ParseInt(millis, 10, 64) // What cannot be read was long ago.
	}
	return c
}

// IsMoved returns a topic's Topic.Moved.
func (t *catalog) IsMoved(topic string) bool {
	_, moved := t.own.get(MovedNamespace, topic)
	return moved
}

// IsHidden reports whether a topic has moved back to RocketMQ, so that clients no longer use this share.
func (t *catalog) IsHidden(topic string) bool {
	config, _ := t.Topic(topic)
	return config.Perm&PermRead == 0 && t.IsMoved(topic) && t.closing(topic).State == command.ShareClosed
}

// RefusesSends reports whether this group's share of a topic is closed for sends. It is called for each of them.
func (t *Tables) RefusesSends(topic string, now func() time.Time) bool {
	c := t.closing(topic)
	if len(t.Directory().List) == 0 {
		// A broker group that was restored alone takes sends in its closed shares. Beside RocketMQ, whose proxy keeps
		// routes for longer than clients do, a closed share takes them for as long as consumers see it.
		return c.State == command.SharePaused && t.Level() >= command.LevelOutages ||
			c.State == command.ShareClosed && t.IsHidden(topic)
	}
	return c.State == command.SharePaused || c.State != command.ShareOpen && now().UnixMilli() >= c.Millis
}

// OwnShare returns this broker group's share of a topic, as routes show it. Every group has the system topics, but
// routes name only those of the home group, and the one with the group's own name (Adding-Moves-Nothing).
func (t *Tables) OwnShare(topic string) (command.Share, bool) {
	c, exists := t.Topic(topic)
	settings, _ := t.Settings()
	if !exists || t.Directory().Home != "" && topic != settings.BrokerName && settings.IsSystemTopic(topic) {
		return command.Share{}, false
	}
	standby, _ := t.own.get(StandbyNamespace, topic)
	state := t.closing(topic).State
	if state != command.ShareOpen {
		c.Perm &^= PermWrite
	}
	share := command.Share{
		BrokerGroup: settings.BrokerName,
		Topic:       topic,
		Read:        c.ReadQueueNums,
		Write:       c.WriteQueueNums,
		Perm:        c.Perm,
		SysFlag:     c.TopicSysFlag,
		MessageType: t.MessageType(topic),
		Dedup:       t.DedupWindow(topic) > 0,
		Standby:     standby,
		State:       state,
	}
	if t.Level() >= command.LevelOutages {
		share.Attributes, _ = t.own.get(AttributesNamespace, topic)
		share.Optional = !KeepsOrder(share) && !share.Dedup && !share.KeepsQueues()
		share.Closes, _ = t.own.get(ClosesNamespace, topic)
	}
	if t.Level() >= command.LevelBroadcasters {
		_, share.HasBroadcasters = t.own.get(BroadcastersNamespace, topic)
	}
	return share, true
}

// AppendShares appends a topic's shares in all broker groups, sorted by the groups' names (Whole-List). Those of other
// groups are copies, and may be outdated while a group cannot be reached.
func (t *Tables) AppendShares(dst []command.Share, topic string) []command.Share {
	own, has := t.OwnShare(topic)
	d, from := t.Directory(), len(dst)
	for _, g := range d.List {
		if has && own.BrokerGroup <= g.Name {
			dst, has = append(dst, own), false
		}
		if l := d.copies[g.Name]; l != nil {
			if s, ok := l.Share(topic); ok {
				dst = append(dst, s)
			}
		}
	}
	if has {
		dst = append(dst, own)
	}
	applyClosings(dst[from:])
	if slices.ContainsFunc(dst[from:], func(s command.Share) bool { return s.State == command.SharePaused }) {
		for i := from; i < len(dst); i++ {
			dst[i].Perm &^= PermWrite
		}
	}
	return dst
}

// Shares is AppendShares for a new list.
func (t *Tables) Shares(topic string) []command.Share { return t.AppendShares(nil, topic) }

// EachShare yields the shares of applications' topics in all broker groups, in any order.
func (t *Tables) EachShare(yield func(command.Share) bool) {
	settings, _ := t.Settings()
	for _, c := range slices.Collect(t.EachTopic) {
		if s, has := t.OwnShare(c.TopicName); has && ofApplication(settings, s.Topic) && !yield(s) {
			return
		}
	}
	t.EachOtherShare(yield)
}

// EachOtherShare is EachShare without this broker group.
func (t *Tables) EachOtherShare(yield func(command.Share) bool) {
	settings, _ := t.Settings()
	for name, l := range t.Directory().copies {
		for s := range l.EachShare {
			if s.Topic != name && ofApplication(settings, s.Topic) && !yield(s) {
				return
			}
		}
	}
}

func ofApplication(s command.Settings, topic string) bool {
	return !record.OfGroup(topic) && !s.IsSystemTopic(topic)
}
