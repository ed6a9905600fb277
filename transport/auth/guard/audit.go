package guard

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// auditedFields say what a change is about. Others may be secrets.
var auditedFields = []string{"topic", "group", "groupName", "consumerGroup", "srcGroup", "destGroup", "username",
	"subject",
	"resource", "accessKey", "namespace", "key", "brokerName", "msgId", "perm", "readQueueNums", "writeQueueNums",
	"timestamp", "admin", "defaultTopicPerm", "defaultGroupPerm", "topicPerms", "groupPerms", "attributes"}

// changeOf returns the change that a request asks for, or nil if it gets no line in the audit log.
func changeOf(q *auth.Question, r *rule, cmd *remoting.Command) *auth.Change {
	if q.ByNode() {
		return nil
	}
	if op := r.operation; op != nil {
		text, audited := op.Audit(cmd.Body)
		if !audited {
			return nil
		}
		return q.Change(op.AuditedName(cmd.Body), strings.TrimSpace(what(cmd)+" "+text), op.Polled)
	}
	if !r.change {
		return nil
	}
	return q.Change(cmd.Name(), what(cmd), false)
}

// what describes a change: its known fields, and the settings in the body of a request of RocketMQ.
func what(cmd *remoting.Command) string {
	var b strings.Builder
	for _, key := range auditedFields {
		if value := cmd.Get(key); len(value) > 0 {
			b.WriteString(key + "=" + api.Shown(value) + " ")
		}
	}
	switch cmd.Code {
	case remoting.RequestAuthCreateUser, remoting.RequestAuthUpdateUser:
		if u, err := userOf(cmd); err == nil { // without the password
			fmt.Fprintf(&b, "user=%s type=%s status=%s", u.Name, u.Type, u.Status)
			if u.Secret != "" && cmd.Code == remoting.RequestAuthUpdateUser {
				b.WriteString(" secret=new")
			}
			if u.KeepOld != nil {
				fmt.Fprintf(&b, " old-secret-valid=%t", *u.KeepOld)
			}
		}
	case remoting.RequestUpdateAndCreateSubscriptionGroup, remoting.RequestUpdateAndCreateSubscriptionGroupList,
		remoting.RequestUpdateAndCreateTopicList:
		b.WriteString(namesInBody(cmd.Body))
	case remoting.RequestAuthCreateACL, remoting.RequestAuthUpdateACL, remoting.RequestUpdateNameServerConfig,
		remoting.RequestUpdateBrokerConfig:
		b.Write(cmd.Body[:min(len(cmd.Body), api.MaxAudited)])
	}
	return strings.TrimSpace(b.String())
}

// namesInBody lists the topics and groups whose settings a body has, up to api.MaxAudited bytes.
func namesInBody(body []byte) string {
	type named struct{ TopicName, GroupName string }
	var in struct {
		named
		TopicConfigList, GroupConfigList []named
	}
	_ = json.Unmarshal(body, &in) // the handler refuses a body that cannot be read
	var b strings.Builder
	all := slices.Concat([]named{in.named}, in.TopicConfigList, in.GroupConfigList)
	for i, n := range all {
		if b.Len() >= api.MaxAudited {
			fmt.Fprintf(&b, "and %d more", len(all)-i)
			break
		}
		if n.TopicName != "" {
			b.WriteString("topic=" + api.Shown([]byte(n.TopicName)) + " ")
		}
		if n.GroupName != "" {
			b.WriteString("group=" + api.Shown([]byte(n.GroupName)) + " ")
		}
	}
	return b.String()
}
