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
	if !r.change || q.ByNode() || cmd.Code == remoting.RequestResendDeadLetters && onlyCounts(cmd) {
		return nil
	}
	return q.Change(cmd.Name(), what(cmd), cmd.Code == remoting.RequestDrain)
}

// what describes a change: its known fields and, where a body is settings or an operator's request, that.
func what(cmd *remoting.Command) string {
	var b strings.Builder
	for _, key := range auditedFields {
		if value := cmd.Get(key); len(value) > 0 {
			b.WriteString(key + "=" + auth.Shown(value) + " ")
		}
	}
	switch cmd.Code {
	case remoting.RequestChangeCatalog:
		return namesInCatalog(cmd.Body)
	case remoting.RequestSecurityChange: // its body has keys
		var c api.SecurityChange
		_ = json.Unmarshal(cmd.Body, &c) // the handler refuses a body that cannot be read
		text := c.String()
		return text[:min(len(text), auth.MaxAudited)]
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
	case remoting.RequestAuthCreateACL, remoting.RequestAuthUpdateACL, remoting.RequestUpdateNameServerConfig:
		b.Write(cmd.Body[:min(len(cmd.Body), auth.MaxAudited)])
	}
	if rules[cmd.Code].fresh || cmd.Code == remoting.RequestUpdateBrokerConfig {
		b.Write(cmd.Body[:min(len(cmd.Body), auth.MaxAudited)])
	}
	return strings.TrimSpace(b.String())
}

// namesInBody lists the topics and groups whose settings a body has, up to auth.MaxAudited bytes.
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
		if b.Len() >= auth.MaxAudited {
			fmt.Fprintf(&b, "and %d more", len(all)-i)
			break
		}
		if n.TopicName != "" {
			b.WriteString("topic=" + auth.Shown([]byte(n.TopicName)) + " ")
		}
		if n.GroupName != "" {
			b.WriteString("group=" + auth.Shown([]byte(n.GroupName)) + " ")
		}
	}
	return b.String()
}
