package grpc

import (
	"fmt"
	"strings"
	"unicode"

	"raftmq/commitlog/record"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

// defaultGroup is the name that RocketMQ's remoting clients have until the application sets one.
const defaultGroup = "DEFAULT_CONSUMER"

const (
	// maxNamespace bounds the namespace of a topic, which answers repeat for each queue and message.
	maxNamespace = 255
	// maxEchoed bounds a message id or receipt handle that an answer repeats. Real ones are far shorter.
	maxEchoed = 512
)

// topicName returns the name of a topic that clients may use. Namespaces are ignored, as RocketMQ's proxy does.
func topicName(topic *pb.Resource) (string, error) {
	switch name := topic.GetName(); {
	case !record.ValidTopic(name):
		return "", fail(pb.Code_ILLEGAL_TOPIC, "topic %s: a name has 1 to %d letters, digits, %%, |, _ or -",
			shown(name), record.MaxTopicLen)
	case len(topic.GetResourceNamespace()) > maxNamespace:
		return "", fail(pb.Code_ILLEGAL_TOPIC, "the namespace of topic %s has more than %d bytes", name, maxNamespace)
	case record.IsSystemTopic(name):
		return "", fail(pb.Code_ILLEGAL_TOPIC, "topic %s belongs to the broker", name)
	default:
		return name, nil
	}
}

func groupName(group *pb.Resource) (string, error) {
	switch name := group.GetName(); {
	case !record.ValidGroup(name):
		return "", fail(pb.Code_ILLEGAL_CONSUMER_GROUP, "group %s: a name has 1 to %d letters, digits, %%, |, _ or -",
			shown(name), record.MaxGroupLen)
	case record.IsSystemGroup(name) || name == defaultGroup:
		return "", fail(pb.Code_ILLEGAL_CONSUMER_GROUP, "the group name %s is reserved", name)
	default:
		return name, nil
	}
}

// consumes returns the names of a group and a topic, if the caller may consume that topic in that group.
func (c *call) consumes(groupResource, topicResource *pb.Resource) (group, topic string, err error) {
	if topic, err = topicName(topicResource); err != nil {
		return "", "", err
	}
	if group, err = groupName(groupResource); err != nil {
		return "", "", err
	}
	return group, topic, c.subscribes(group, topic)
}

// subscribes returns nil if the caller may consume topics in a group, and notes that it is a consumer.
func (c *call) subscribes(group string, topics ...string) error {
	if err := c.access.Subscribes(group, topics...); err != nil {
		return err
	}
	c.session.mu.Lock()
	defer c.session.mu.Unlock()
	c.session.consumes = true
	return nil
}

// publishes returns the name of a topic, if the caller may send to it.
func (c *call) publishes(resource *pb.Resource) (topic string, err error) {
	if topic, err = topicName(resource); err != nil {
		return "", err
	}
	return topic, c.access.Publishes(topic)
}

// printable reports whether a text has no control characters. Two of them separate stored properties.
func printable(s string) bool { return !strings.ContainsFunc(s, unicode.IsControl) }

func blank(s string) bool { return strings.TrimSpace(s) == "" }

// shown quotes a client's text, which may have any length.
func shown(s string) string {
	const most = 64
	if len(s) > most {
		return fmt.Sprintf("%q…", s[:most])
	}
	return fmt.Sprintf("%q", s)
}

// echoed cuts a client's text that an answer repeats.
func echoed(s string) string {
	if len(s) > maxEchoed {
		return strings.ToValidUTF8(s[:maxEchoed], "")
	}
	return s
}
