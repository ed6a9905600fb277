package messaging

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// Bits of a topic's TopicSysFlag (RocketMQ's TopicSysFlag).
const (
	topicFlagUnit    = 1
	topicFlagUnitSub = 2
)

// CheckTopicName returns nil if a topic may have this name.
func CheckTopicName[T string | []byte](name T) error {
	switch {
	case record.ValidTopic(name):
		return nil
	case strings.Trim(string(name), " \t\n\v\f\r") == "":
		return &Error{Reason: ErrBlankTopic}
	case !record.LegalName(name):
		return &Error{Reason: ErrTopicCharacters, Name: string(name)}
	}
	return &Error{Reason: ErrTopicLength, Name: string(name)}
}

// CheckGroupName returns nil if a new group may have this name. A group that exists keeps its name: earlier releases
// allowed 255 characters.
func CheckGroupName(name string) error {
	switch {
	case record.ValidGroup(name):
		return nil
	case strings.TrimSpace(name) == "":
		return failure(ErrGroupName, "the specified group is blank")
	case !record.LegalName(name):
		return failure(ErrGroupName, "the specified group[%s] contains illegal characters, allowing only %s", name,
			record.NamePattern)
	}
	return failure(ErrGroupName, "the specified group has %d characters, allowed are %d: its retry topic is called %s "+
		"and the group's name", len(name), record.MaxGroupLen, record.RetryPrefix)
}

// NewTopic returns the settings of a topic that may be read and written.
func NewTopic(name string, queues int32) command.TopicConfig {
	return command.TopicConfig{
		TopicName:       name,
		ReadQueueNums:   queues,
		WriteQueueNums:  queues,
		Perm:            metadata.PermRead | metadata.PermWrite,
		TopicFilterType: "SINGLE_TAG",
	}
}

// creations are the topics and groups whose creation is proposed and not yet applied. A send that is proposed after the
// creation of its topic is applied after it, so it need not wait.
type creations struct {
	mu     sync.Mutex // held while proposing, so that no send finds an entry before its command is proposed
	topics map[string]pendingTopic
	groups map[string]bool
}

type pendingTopic struct {
	config command.TopicConfig
	term   uint64 // of the leader that proposed it; in another term the command may be lost
}

// topicOf finds the topic of a send, or creates it like its default topic.
func (s *Service) topicOf(m *Send) (command.TopicConfig, error) {
	if t, ok := s.tables.TopicBytes(m.Message.Topic); ok {
		return t, nil
	}
	name := string(m.Message.Topic)
	retry := isRetryTopic(m.Message.Topic)
	t, ok := s.tables.TopicBytes(m.Options.DefaultTopic)
	switch {
	case ok && t.Perm&metadata.PermInherit != 0 && (retry || s.mayCreateTopic(name)):
		t.TopicName, t.Perm, t.Order, t.TopicSysFlag = name, t.Perm&^metadata.PermInherit, false, 0
		t.WriteQueueNums = max(0, min(m.Options.DefaultQueues, t.WriteQueueNums))
		t.ReadQueueNums = t.WriteQueueNums
	case retry:
		t = NewTopic(name, 1)
	default:
		s.creations.mu.Lock()
		defer s.creations.mu.Unlock()
		if t, ok = s.findTopicLocked(name); !ok {
			return t, &Error{Reason: ErrNoTopic, Name: name}
		}
		return t, nil
	}
	if m.Options.UnitMode && retry {
		t.TopicSysFlag = topicFlagUnitSub
	} else if m.Options.UnitMode {
		t.TopicSysFlag = topicFlagUnit
	}
	if m.OnCreate == nil {
		return s.EnsureTopic(t)
	}
	return s.ensureTopic(t, m.OnCreate(name))
}

// mayCreateTopic reports whether a send may create a topic here. Only the home group does that, and not if another
// group has the topic: a producer that has an outdated route would spread it.
func (s *Service) mayCreateTopic(name string) bool {
	if s.IsGuest {
		return record.OfGroup(name)
	}
	d := s.tables.Directory()
	elsewhere := func(share command.Share) bool { return share.BrokerGroup != s.BrokerName }
	return !d.Several() || record.OfGroup(name) ||
		d.Home == "" && !slices.ContainsFunc(s.tables.Shares(name), elsewhere)
}

func (s *Service) findTopicLocked(name string) (command.TopicConfig, bool) {
	if t, ok := s.tables.Topic(name); ok {
		return t, true
	}
	p, ok := s.creations.topics[name]
	return p.config, ok && p.term == s.raft.State().Term
}

// EnsureTopic proposes a topic unless one of its name exists, and does not wait. It returns the topic as it will be
// when a command that is proposed from now on is applied.
func (s *Service) EnsureTopic(t command.TopicConfig) (command.TopicConfig, error) {
	return s.ensureTopic(t, func() {})
}

// ensureTopic is EnsureTopic, and calls created when this call has created the topic.
func (s *Service) ensureTopic(t command.TopicConfig, created func()) (command.TopicConfig, error) {
	c, name := &s.creations, t.TopicName
	if err := CheckTopicName(name); err != nil {
		return t, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if have, ok := s.findTopicLocked(name); ok {
		return have, nil
	}
	release, err := s.Quotas.ReserveQueues(t)
	if err != nil {
		return t, s.typed(err)
	}
	term := s.raft.State().Term
	put := command.TopicPut{Topic: t, OnlyIfAbsent: true, Millis: s.Now().UnixMilli()}
	err = s.proposeChange(command.KindTopicPut, put, func(err error) {
		if release(); err != nil {
			s.Logger.Warn("could not create a topic", "topic", name, "error", err)
		} else {
			s.Logger.Info("topic created on first use", "topic", name)
			created()
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.topics[name].term == term {
			delete(c.topics, name)
		}
	})
	if err == nil {
		c.topics[name] = pendingTopic{t, term}
	} else {
		release()
	}
	return t, err
}

// GroupTopic is EnsureTopic for a group's retry or dead letter topic that is about to be written.
func (s *Service) GroupTopic(t command.TopicConfig) (command.TopicConfig, error) {
	t, err := s.EnsureTopic(t)
	if err == nil && t.Perm&metadata.PermWrite == 0 {
		err = &Error{Reason: ErrTopicNotWriteable, Name: t.TopicName}
	}
	return t, err
}

func retryTopicOf(g command.GroupConfig, unitMode bool) command.TopicConfig {
	t := NewTopic(record.RetryPrefix+g.GroupName, g.RetryQueueNums)
	if unitMode {
		t.TopicSysFlag = topicFlagUnitSub
	}
	return t
}

// retryQueue picks a queue of a group's retry topic, which it creates if needed.
func (s *Service) retryQueue(g command.GroupConfig, unitMode bool) (topic []byte, queueID int32, err error) {
	t, err := s.GroupTopic(retryTopicOf(g, unitMode))
	return []byte(t.TopicName), rand.Int32N(max(1, min(g.RetryQueueNums, t.WriteQueueNums))), err
}

// mayCreateGroup reports whether an unknown group counts as one with default settings.
func (s *Service) mayCreateGroup(name string) bool {
	settings, ok := s.tables.Settings()
	return (ok && settings.AutoCreateGroup || strings.HasPrefix(name, record.SystemGroupPrefix)) &&
		record.ValidGroup(name)
}

// Group returns a group's settings. An unknown group that may be created has the default settings; if this node leads,
// it proposes the group and does not wait.
func (s *Service) Group(name []byte) (command.GroupConfig, error) { return s.group(name, false) }

// group is Group for a request that may have waited. Only a request that arrives creates a consumer group: a request
// can outlast its consumer, and an operator may have deleted the consumer group since.
func (s *Service) group(name []byte, waited bool) (command.GroupConfig, error) {
	if g, ok := s.tables.GroupBytes(name); ok {
		return g, nil
	}
	g := command.DefaultGroup(string(name))
	if !s.mayCreateGroup(g.GroupName) {
		unknown := &Error{Reason: ErrNoGroup, Name: g.GroupName}
		if err := CheckGroupName(g.GroupName); err != nil {
			unknown.Value = err.Error()
		}
		return g, unknown
	}
	if !waited && s.raft.State().Ready {
		s.createGroup(g)
	}
	return g, nil
}

// hasGroup reports whether a consumer group exists, or its creation is proposed.
func (s *Service) hasGroup(name string) bool {
	if _, ok := s.tables.Group(name); ok {
		return true
	}
	s.creations.mu.Lock()
	defer s.creations.mu.Unlock()
	_, ok := s.tables.Group(name) // The creation may have just ended.
	return ok || s.creations.groups[name]
}

// createGroup proposes a group once. If that fails, the group's next use tries again.
func (s *Service) createGroup(g command.GroupConfig) {
	c, name := &s.creations, g.GroupName
	c.mu.Lock()
	defer c.mu.Unlock()
	put := command.GroupPut{Group: g, OnlyIfAbsent: true, Millis: s.Now().UnixMilli()}
	if !c.groups[name] && s.proposeChange(command.KindGroupPut, put, func(err error) {
		if err != nil {
			s.Logger.Warn("could not create a subscription group", "group", name, "error", err)
		} else {
			s.Logger.Info("subscription group created on first use", "group", name)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.groups, name)
	}) == nil {
		c.groups[name] = true
	}
}

// PrepareGroup is called for each heartbeat of a consumer. The leader proposes the group and its retry topic if they
// are missing, and does not wait.
func (s *Service) PrepareGroup(name string, unitMode bool) {
	g, err := s.Group([]byte(name))
	if err != nil || !hasRetryTopic(g) || !s.raft.State().Ready {
		return
	}
	if t, err := s.EnsureTopic(retryTopicOf(g, unitMode)); err != nil {
		s.Logger.Warn("could not create the retry topic, retrying at the next heartbeat", "topic", t.TopicName,
			"error", err)
	}
}

// RetryQueues returns how many queues the retry topic of a group has or will get from PrepareGroup. It returns false if
// the group gets no retry topic.
func (s *Service) RetryQueues(name string) (queues int32, ok bool) {
	g, ok := s.tables.Group(name)
	if !ok {
		g, ok = command.DefaultGroup(name), s.mayCreateGroup(name)
	}
	return g.RetryQueueNums, ok && hasRetryTopic(g)
}

func hasRetryTopic(g command.GroupConfig) bool {
	return g.RetryQueueNums > 0 && record.ValidGroup(g.GroupName)
}

func isRetryTopic(topic []byte) bool {
	return len(topic) >= len(record.RetryPrefix) && string(topic[:len(record.RetryPrefix)]) == record.RetryPrefix
}
