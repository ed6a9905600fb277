package guard

import (
	"strings"
	"testing"

	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// TestAuditNamesWhatChanges: also where that is in the body, and without secrets.
func TestAuditNamesWhatChanges(t *testing.T) {
	for code, want := range map[int32]string{
		remoting.RequestUpdateAndCreateSubscriptionGroup:     "group=G",
		remoting.RequestUpdateAndCreateSubscriptionGroupList: "group=G",
		remoting.RequestUpdateAndCreateTopicList:             "topic=T",
	} {
		if got := what(&remoting.Command{Code: code, Body: full(code).Body}); got != want {
			t.Errorf("%s: %q, want %q", remoting.RequestCodeName(code), got, want)
		}
	}
	account := request(remoting.RequestUpdateAndCreateACLConfig, "accessKey", "app", "secretKey", "s", "admin", "true")
	if got := what(account); got != "accessKey=app admin=true" {
		t.Errorf("an account of 4.9: %q", got)
	}
	const create, update = remoting.RequestAuthCreateUser, remoting.RequestAuthUpdateUser
	for _, c := range []struct {
		code       int32
		body, want string
	}{
		{create, `{"username":"u","password":"a long secret","userType":"Super"}`, "user=u type=Super status="},
		{update, `{"username":"u","userStatus":"disable"}`, "user=u type= status=disable"},
		{update, `{"username":"u","password":"a long secret"}`, "user=u type= status= secret=new"},
		{update, `{"username":"u","password":"a long secret","oldSecret":true}`,
			"user=u type= status= secret=new old-secret-valid=true"},
		{update, `{"username":"u","oldSecret":false}`, "user=u type= status= old-secret-valid=false"},
		{api.ChangeCatalog.Code, `{"deleteTopics":["A"],"deleteGroups":["B"],"groups":[{"groupName":"G"}],` +
			`"topics":[{"topicName":"T","retention":60000000000}]}`,
			"deleted-topic=A deleted-group=B topic=T retention=1m0s group=G"},
	} {
		got := what(&remoting.Command{Code: c.code, Body: []byte(c.body)})
		if op := rules[c.code].operation; op != nil {
			got, _ = op.Audit([]byte(c.body))
		}
		if got != c.want {
			t.Errorf("%s %s: %q, want %q", remoting.RequestCodeName(c.code), c.body, got, c.want)
		}
	}
}

// FuzzNamesInBody: no body makes a line of the audit log long.
func FuzzNamesInBody(f *testing.F) {
	f.Add([]byte(`{"groupName":"` + strings.Repeat("g", 5000) + `"}`))
	f.Add([]byte(`{"topicConfigList":[` + strings.Repeat(`{"topicName":"T"},`, 500) + `{}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		if names := namesInBody(body); len(names) > 3*api.MaxAudited {
			t.Errorf("%d bytes: %s", len(names), names)
		}
	})
}

// TestAuditHasTheOutcome: a line says what became of a change, and a request that a tool repeats gets one.
func TestAuditHasTheOutcome(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("admin", "Super")
	k.answer = remoting.Command{Code: remoting.ResponseSystemError, Remark: "it is a system topic"}
	k.check("admin", request(remoting.RequestDeleteTopicInBroker, "topic", "TBW102"))
	k.answer = remoting.Command{}
	for _, body := range []string{`{}`, `{}`, `{}`, `{"cancel":true}`, `{}`} {
		k.check("admin", &remoting.Command{Code: api.Drain.Code, Body: []byte(body)})
	}
	k.check("admin", &remoting.Command{Code: api.ResendDeadLetters.Code, Body: []byte(`{"group":"g"}`)})
	k.FirstSend(request(remoting.RequestSendMessageV2, auth.UserField, "10.1.2.3 app"), "fresh")()
	log := k.log.String()
	if strings.Count(log, " audit: ") != 5 || strings.Count(log, "outcome=permitted") != 4 ||
		!strings.Contains(log, `outcome=failed reason="it is a system topic"`) ||
		!strings.Contains(log, `what="topic=fresh created by its first send" user=app from=10.1.2.3`) {
		t.Error(log)
	}
}
