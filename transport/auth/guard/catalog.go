package guard

import (
	"encoding/json"
	"fmt"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

func setsAttributes(q *auth.Question, topic string, changes map[string]string) {
	retention, _ := record.ParseRetention(changes["+"+record.RetentionAttribute])
	q.SetsRetention(topic, retention)
}

func transactionInBody(q *auth.Question, cmd *remoting.Command) {
	var in api.TransactionChange
	if !q.Decided() && readable(q, json.Unmarshal(cmd.Body, &in)) {
		q.Topic([]byte(in.Topic), auth.Update)
	}
}

func purgeInBody(q *auth.Question, cmd *remoting.Command) {
	var in api.PurgeRequest
	if !q.Decided() && readable(q, json.Unmarshal(cmd.Body, &in)) {
		q.Topic([]byte(in.Topic), auth.Delete)
	}
}

// catalogInBody needs the rights of the requests that make each change alone.
func catalogInBody(q *auth.Question, cmd *remoting.Command) {
	var in api.CatalogChange
	if q.Decided() || !readable(q, json.Unmarshal(cmd.Body, &in)) {
		return
	}
	for _, name := range in.DeleteTopics {
		q.Topic([]byte(name), auth.Delete)
	}
	for _, name := range in.DeleteGroups {
		q.Group([]byte(name), auth.Delete)
		q.DeletesOwnPart([]byte(record.RetryPrefix + name))
		q.Topic([]byte(record.DLQPrefix+name), auth.Delete)
	}
	for _, t := range in.Topics {
		q.Topic([]byte(t.TopicName), auth.Create)
		q.SetsRetention(t.TopicName, t.Retention)
		if t.Reorder {
			q.Cluster(auth.Update)
		}
	}
	for _, g := range in.Groups {
		q.Group([]byte(g.GroupName), auth.Create)
		for topic := range g.Modes {
			q.Group([]byte(g.GroupName), auth.Update)
			q.Topic([]byte(topic), auth.Describe)
		}
	}
}

// namesInCatalog lists what a RequestChangeCatalog is about, up to auth.MaxAudited bytes.
func namesInCatalog(body []byte) string {
	var in api.CatalogChange
	_ = json.Unmarshal(body, &in) // the handler refuses a body that cannot be read
	var b strings.Builder
	more := 0
	add := func(key, name string) {
		if b.Len() < auth.MaxAudited {
			b.WriteString(key + "=" + auth.Shown([]byte(name)) + " ")
		} else {
			more++
		}
	}
	for _, name := range in.DeleteTopics {
		add("deleted-topic", name)
	}
	for _, name := range in.DeleteGroups {
		add("deleted-group", name)
	}
	for _, t := range in.Topics {
		if add("topic", t.TopicName); t.Retention != 0 && more == 0 {
			b.WriteString("retention=" + t.Retention.String() + " ")
		}
	}
	for _, g := range in.Groups {
		add("group", g.GroupName)
	}
	if more > 0 {
		fmt.Fprintf(&b, "and %d more", more)
	}
	return strings.TrimSpace(b.String())
}
