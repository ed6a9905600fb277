package auth

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/transport/remoting"
)

// auditedFields say what a change is about. Others may be secrets.
var auditedFields = []string{"topic", "group", "groupName", "consumerGroup", "srcGroup", "destGroup", "username",
	"subject",
	"resource", "accessKey", "namespace", "key", "brokerName", "msgId", "perm", "readQueueNums", "writeQueueNums",
	"timestamp", "admin", "defaultTopicPerm", "defaultGroupPerm", "topicPerms", "groupPerms"}

// maxAudited bounds what a line shows of a body.
const maxAudited = 300

// Outcomes of a change.
const (
	outcomePermitted = "permitted" // and made
	outcomeTolerated = "served, enforcing would refuse it"
	outcomeRefused   = "refused" // by access control
	outcomeFailed    = "failed"
	outcomeUnknown   = "unknown"
)

// change is what a user has asked for.
type change struct {
	code       int32
	what, user string
	from       netip.Addr
	tolerated  bool // Enforcing would refuse it
}

// changeOf returns the change that a request asks for, nil if it gets no line in the audit log.
func changeOf(q *question, r *rule, cmd *remoting.Command) *change {
	if !r.change || q.user != nil && q.user.node || cmd.Code == remoting.RequestResendDeadLetters && onlyCounts(cmd) {
		return nil
	}
	c := &change{code: cmd.Code, what: what(cmd), from: q.from, tolerated: q.refusal != ""}
	if q.user != nil {
		c.user = q.user.name
	}
	return c
}

// auditChange writes the audit log's line for a change, on the node that the user has asked.
func (a *Access) auditChange(c change, outcome, reason string) {
	if outcome == outcomePermitted && c.tolerated {
		outcome = outcomeTolerated
	}
	if c.code == remoting.RequestDrain && a.drain.repeats(c, outcome, a.cfg.Now()) {
		return
	}
	line := []any{"request", remoting.RequestCodeName(c.code), "what", c.what, "user", c.user, "from", c.from,
		"node", a.cfg.Node, "outcome", outcome}
	if reason != "" {
		line = append(line, "reason", reason[:min(len(reason), maxAudited)])
	}
	a.audit.Info("change requested", line...)
}

// pollPause is the longest pause between two requests of one "raftmq node drain", which repeats its request until the
// node is drained.
const pollPause = 10 * time.Second

// lastChange recognizes a request that is repeated.
type lastChange struct {
	mu      sync.Mutex
	change  change
	outcome string
	at      time.Time
}

func (l *lastChange) repeats(c change, outcome string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	same := l.change == c && l.outcome == outcome && now.Sub(l.at) < pollPause
	l.change, l.outcome, l.at = c, outcome, now
	return same
}

// FirstSend returns what writes the audit log's line for a topic that a send creates, once that is known to be done.
func (a *Access) FirstSend(cmd *remoting.Command, topic string) (created func()) {
	if a.Mode() == Disabled {
		return func() {}
	}
	from, name, _ := requester(cmd)
	c := change{code: cmd.Code, what: "topic=" + topic + " created by its first send", user: string(name), from: from}
	return func() { a.auditChange(c, outcomePermitted, "") }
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
	case remoting.RequestSecurityChange: // its body has keys
		var c remoting.SecurityChange
		_ = json.Unmarshal(cmd.Body, &c) // the handler refuses a body that cannot be read
		text := c.String()
		return text[:min(len(text), maxAudited)]
	case remoting.RequestAuthCreateUser, remoting.RequestAuthUpdateUser:
		if u, err := userOf(cmd); err == nil { // without the password
			fmt.Fprintf(&b, "user=%s type=%s status=%s", u.Username, u.UserType, u.UserStatus)
			if u.Password != "" && cmd.Code == remoting.RequestAuthUpdateUser {
				b.WriteString(" secret=new")
			}
			if u.OldSecret != nil {
				fmt.Fprintf(&b, " old-secret-valid=%t", *u.OldSecret)
			}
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
