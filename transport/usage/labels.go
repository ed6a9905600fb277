package usage

import (
	"strconv"
	"strings"

	"raftmq/commitlog/record"
)

// labelCache has the labels of counters, by their place in the list of counters. A place gets another counter when the
// counters of a deleted name are forgotten.
type labelCache struct{ places []labelled }

type labelled struct{ key, labels string }

// at returns the labels of the i-th counter; "" for one that is not reported.
func (c *labelCache) at(i int, key string, labels func(key string) string) string {
	for len(c.places) <= i {
		c.places = append(c.places, labelled{})
	}
	if c.places[i].key != key {
		c.places[i] = labelled{key, labels(key)}
	}
	return c.places[i].labels
}

func (r *Reporter) topicLabels(topic string) string {
	if isRetry(topic) || strings.HasPrefix(topic, record.DLQPrefix) {
		return ""
	}
	return "{" + r.common + `,topic="` + topic + `",is_system="` + isSystem(topic) + `"}`
}

// groupLabels are those of a key topic@group.
func (r *Reporter) groupLabels(key string) string {
	topic, group, _ := strings.Cut(key, "@")
	if isRetry(topic) || strings.HasPrefix(topic, record.DLQPrefix) {
		return ""
	}
	return "{" + r.common + `,topic="` + topic + `",consumer_group="` + group + `",is_system="` + isSystem(topic) + `"}`
}

func (r *Reporter) lagLabels(topic, group string) string {
	return "{" + r.common + `,topic="` + topic + `",consumer_group="` + group + `",is_retry="` +
		strconv.FormatBool(isRetry(topic)) + `",is_system="` + isSystem(topic) + `"}`
}

func isRetry(topic string) bool { return strings.HasPrefix(topic, record.RetryPrefix) }

func isSystem(topic string) string { return strconv.FormatBool(record.SendForbidden([]byte(topic))) }
