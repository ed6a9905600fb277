package auth

import (
	"strings"
	"testing"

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
}

// FuzzNamesInBody: no body makes a line of the audit log long.
func FuzzNamesInBody(f *testing.F) {
	f.Add([]byte(`{"groupName":"` + strings.Repeat("g", 5000) + `"}`))
	f.Add([]byte(`{"topicConfigList":[` + strings.Repeat(`{"topicName":"T"},`, 500) + `{}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		if names := namesInBody(body); len(names) > 3*maxAudited {
			t.Errorf("%d bytes: %s", len(names), names)
		}
	})
}
