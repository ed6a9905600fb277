package guard

import (
	"testing"

	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

func TestABindingNeedsTheRightToReadItsParent(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("app", "", allow("Group:G", "All"), allow("Topic:own", "Sub"))
	for attribute, allowed := range map[string]bool{
		`"+lite.bind.topic":"own"`:   true,
		`"-lite.bind.topic":""`:      true,
		`"+lite.bind.topic":"other"`: false,
		`"lite.bind.topic":" other"`: false,
	} {
		group := `{"groupName":"G","attributes":{` + attribute + `}}`
		for code, body := range map[int32]string{
			remoting.RequestUpdateAndCreateSubscriptionGroup:     group,
			remoting.RequestUpdateAndCreateSubscriptionGroupList: `{"groupConfigList":[` + group + `]}`,
		} {
			cmd := request(code)
			cmd.Body = []byte(body)
			if remark := k.check("app", cmd); (remark == "") != allowed {
				t.Errorf("%s: %q", body, remark)
			}
		}
	}
}
