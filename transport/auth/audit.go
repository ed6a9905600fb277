package auth

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"raftmq/transport/remoting"
)

// auditedFields say what a change is about. Others may be secrets.
var auditedFields = []string{"topic", "group", "groupName", "consumerGroup", "srcGroup", "destGroup", "username",
	"subject",
	"resource", "accessKey", "namespace", "key", "brokerName", "msgId", "perm", "readQueueNums", "writeQueueNums",
	"timestamp", "admin", "defaultTopicPerm", "defaultGroupPerm", "topicPerms", "groupPerms"}

// maxAudited bounds what a line shows of a body.
const maxAudited = 300

// auditRequest writes the audit log's line for a change that a user asks for, on the node that the user has asked.
func (a *Access) auditRequest(q *question, cmd *remoting.Command) {
	outcome := "permitted"
	if q.refusal != "" {
		outcome = "refused"
		if !a.Enforces() && !rules[cmd.Code].always {
			outcome = "served, enforcing would refuse it"
		}
	}
	name := ""
	if q.user != nil {
		name = q.user.name
	} else if outcome == "refused" { // anybody could fill the log
		return
	}
	a.audit.Info("change requested", "request", remoting.RequestCodeName(cmd.Code), "what", what(cmd),
		"user", name, "from", q.from, "node", a.cfg.Node, "outcome", outcome)
}

// what describes a change: its known fields and, where a body is settings or an operator's request, that.
func what(cmd *remoting.Command) string {
	var b strings.Builder
	for _, key := range auditedFields {
		if value := cmd.Get(key); len(value) > 0 {
			b.WriteString(key + "=" + shown(value) + " ")
		}
	}
	switch cmd.Code {
	case remoting.RequestAuthCreateUser, remoting.RequestAuthUpdateUser:
		if u, err := userOf(cmd); err == nil { // without the password
			fmt.Fprintf(&b, "user=%s type=%s status=%s", u.Username, u.UserType, u.UserStatus)
		}
	case remoting.RequestUpdateAndCreateSubscriptionGroup, remoting.RequestUpdateAndCreateSubscriptionGroupList,
		remoting.RequestUpdateAndCreateTopicList:
		b.WriteString(namesInBody(cmd.Body))
	case remoting.RequestAuthCreateACL, remoting.RequestAuthUpdateACL, remoting.RequestUpdateNameServerConfig:
		b.Write(cmd.Body[:min(len(cmd.Body), maxAudited)])
	}
	if rules[cmd.Code].fresh || cmd.Code == remoting.RequestUpdateBrokerConfig {
		b.Write(cmd.Body[:min(len(cmd.Body), maxAudited)])
	}
	return strings.TrimSpace(b.String())
}

// namesInBody lists the topics and groups whose settings a body has, up to maxAudited bytes.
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
		if b.Len() >= maxAudited {
			fmt.Fprintf(&b, "and %d more", len(all)-i)
			break
		}
		if n.TopicName != "" {
			b.WriteString("topic=" + shown([]byte(n.TopicName)) + " ")
		}
		if n.GroupName != "" {
			b.WriteString("group=" + shown([]byte(n.GroupName)) + " ")
		}
	}
	return b.String()
}
