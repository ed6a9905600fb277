package importer

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// newSettings are the settings of the new cluster that cannot change later. Flags come before the broker's file, and
// that before what the store shows.
func newSettings(o *Options, src *source, t *rocketTables) (command.Settings, error) {
	conf := &src.conf
	s := command.Settings{
		ClusterName:        cmp.Or(o.ClusterName, conf.clusterName),
		BrokerName:         cmp.Or(o.BrokerName, conf.brokerName),
		SegmentSize:        src.SegmentSize,
		AutoCreateTopic:    conf.autoCreateTopic,
		AutoCreateGroup:    conf.autoCreateGroup,
		DefaultTopicQueues: int(conf.defaultTopicQueues),
		MessageDelayLevel:  cmp.Or(o.MessageDelayLevel, conf.delayLevels, record.DefaultDelayLevels),
	}
	clusters, brokers := t.names()
	if conf.path == "" {
		s.AutoCreateGroup, s.DefaultTopicQueues = true, 8
		if c, ok := t.topics[record.AutoCreateTopic]; ok {
			s.AutoCreateTopic, s.DefaultTopicQueues = true, int(c.WriteQueueNums)
		}
	} else if err := conf.checkBelongs(src, brokers, o.BrokerName); err != nil {
		return s, err
	}
	var clusterErr, brokerErr error
	if s.ClusterName == "" {
		s.ClusterName, clusterErr = only(clusters, "cluster")
	}
	if s.BrokerName == "" {
		s.BrokerName, brokerErr = only(slices.DeleteFunc(brokers, func(n string) bool { return n == s.ClusterName }),
			"broker")
	}
	if err := errors.Join(clusterErr, brokerErr); err != nil {
		return s, err
	}
	return s, o.checkSettings(s)
}

// checkBelongs refuses the file of another broker.
func (c *brokerConf) checkBelongs(src *source, brokers []string, flag string) error {
	if c.segmentSize != 0 && c.segmentSize != src.SegmentSize {
		return fmt.Errorf("%s has mappedFileSizeCommitLog=%d, and the segments of %s have %d bytes: is it this "+
			"broker's file?", c.path, c.segmentSize, src.Dir, src.SegmentSize)
	}
	if flag == "" && c.brokerName != "" && len(brokers) > 0 && !slices.Contains(brokers, c.brokerName) {
		return fmt.Errorf("%s has brokerName=%s, and %s names %s: is it this broker's file? If so, add "+
			"--broker-name %[2]s", c.path, c.brokerName, src.Dir, strings.Join(brokers, " and "))
	}
	return nil
}

// names are those that the broker and its cluster have had. RocketMQ creates a topic of each name that may be inherited
// from, and for the cluster one for replies.
func (t *rocketTables) names() (clusters, brokers []string) {
	for name, c := range t.topics {
		_, replies := t.topics[name+record.ReplySuffix]
		switch {
		case c.Perm&metadata.PermInherit == 0, name == record.AutoCreateTopic,
			strings.HasPrefix(name, record.SystemTopicPrefix):
		case replies:
			clusters = append(clusters, name)
		default:
			brokers = append(brokers, name)
		}
	}
	slices.Sort(clusters)
	slices.Sort(brokers)
	return clusters, brokers
}

func only(names []string, what string) (string, error) {
	switch len(names) {
	case 1:
		return names[0], nil
	case 0:
		return "", fmt.Errorf("the store does not name its %s: add --%[1]s-name, or --broker-conf", what)
	}
	return "", fmt.Errorf("the store has several names for its %s (%s): add --%[1]s-name, or --broker-conf", what,
		strings.Join(names, ", "))
}

// checkSettings refuses settings with which no node would start.
func (o *Options) checkSettings(s command.Settings) error {
	var errs []error
	if s.ClusterName == s.BrokerName {
		errs = append(errs, fmt.Errorf("the cluster and the broker are both named %s: give one another name with "+
			"--cluster-name or --broker-name", s.BrokerName))
	}
	for _, v := range []struct{ setting, value, advice string }{
		{"cluster-name", s.ClusterName, ". Choose another name with --cluster-name"},
		{"broker-name", s.BrokerName, ". Choose another name with --broker-name"},
		{"mapped-file-size-commit-log", strconv.FormatInt(s.SegmentSize, 10), ""},
		{"default-topic-queues", strconv.Itoa(s.DefaultTopicQueues), ". Change defaultTopicQueueNums in --broker-conf"},
	} {
		if err := o.CheckSetting(v.setting, v.value); err != nil {
			errs = append(errs, fmt.Errorf("no node starts with %s %s: %w%s", v.setting, v.value, err, v.advice))
		}
	}
	return errors.Join(errs...)
}

// clusterID is the same in each run, so that an interrupted import can continue.
func clusterID(s command.Settings, log *logContent) string {
	sum := sha256.Sum256(fmt.Append(nil, s.ClusterName, "\x00", s.BrokerName, "\x00", log.min, log.end, log.lastStore))
	return hex.EncodeToString(sum[:8])
}
