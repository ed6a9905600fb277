package guard

import (
	"slices"
	"strings"
	"testing"

	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// What needs no permission, or more than permissions, is listed here a second time: a rule that was loosened by mistake
// fails the test.
var (
	forAnyUser = []int32{
		// their handlers look at each topic
		remoting.RequestGetAllMessageRequestMode, api.GetCatalog.Code, api.ListTransactions.Code,
		remoting.RequestViewMessageByID, api.ListTopics.Code, remoting.RequestGetAllTopicConfig,
		remoting.RequestGetAllTopicListFromNameServer, api.ListTimers.Code, api.ListQuotas.Code,
		remoting.RequestGetTopicsByCluster, api.ListGroups.Code, remoting.RequestGetAllSubscriptionGroupConfig,
		// they show the names and addresses that every route has
		remoting.RequestGetBrokerClusterInfo, remoting.RequestGetSystemTopicListFromBroker,
		remoting.RequestGetSystemTopicListFromNameServer,
		// their handlers only refuse
		remoting.RequestGetBrokerLiteInfo, remoting.RequestGetParentTopicInfo, remoting.RequestGetLiteTopicInfo,
		remoting.RequestGetLiteClientInfo, remoting.RequestGetLiteGroupInfo, remoting.RequestTriggerLiteDispatch,
	}
	forAdministrators = []int32{
		9002, 9003, 9004, 9005, 9006, 9007, 9008, 9009, 9010, 9022, 9023, 9025, 9030, 9031, 9032, 9033, 9060, 9110,
		9070, 9071, 9151, 50, 51, 52, 53, 54, 3001, 3002, 3003, 3004, 3005, 3006, 3007, 3008, 3009, 3010,
		9211, 9212, 9213, 9214, 9230, 9261, 9262, 9263,
	}
	forNodes = []int32{9021, 9024, 9040, 9041, 9045, 9046, 9080, 9100, 9200, 9201, 9202, 9260}
)

// full is a request of any code that names topic T and group G wherever a request can.
func full(code int32) *remoting.Command {
	cmd := request(code, "topic", "T", "b", "T", "consumerGroup", "G", "group", "G", "groupName", "G", "srcGroup", "G",
		"destGroup", "G", "compareGroup", "G")
	subscription := remoting.SubscriptionData{Topic: "T"}
	switch code {
	case remoting.RequestHeartBeat:
		cmd.Body = (&remoting.HeartbeatData{ConsumerDataSet: []remoting.ConsumerData{{
			GroupName:           "G",
			SubscriptionDataSet: []remoting.SubscriptionData{subscription},
		}}}).Encode()
	case remoting.RequestCheckClientConfig:
		cmd.Body = (&remoting.CheckClientConfig{Group: "G", SubscriptionData: subscription}).Encode()
	case remoting.RequestLockBatchMQ, remoting.RequestUnlockBatchMQ:
		cmd.Body = (&remoting.LockBatchRequest{
			ConsumerGroup: "G",
			MQSet:         []remoting.MessageQueue{{Topic: "T"}},
		}).Encode()
	case api.ChangeCatalog.Code, api.CheckCatalog.Code:
		cmd.Body = []byte(`{"topics":[{"topicName":"T","retention":1}],"groups":[{"groupName":"G"}]}`)
	case remoting.RequestBatchAckMessage:
		cmd.Body = []byte(`{"acks":[{"c":"G","t":"T"}]}`)
	case remoting.RequestQueryAssignment, remoting.RequestSetMessageRequestMode:
		cmd.Body = []byte(`{"consumerGroup":"G","topic":"T"}`)
	case remoting.RequestUpdateAndCreateTopicList:
		cmd.Body = []byte(`{"topicConfigList":[{"topicName":"T"}]}`)
	case remoting.RequestUpdateAndCreateSubscriptionGroup:
		cmd.Body = []byte(`{"groupName":"G"}`)
	case remoting.RequestUpdateAndCreateSubscriptionGroupList:
		cmd.Body = []byte(`{"groupConfigList":[{"groupName":"G"}]}`)
	default:
		if rules[code].operation != nil {
			cmd.Body = []byte(`{"group":"G","topic":"T"}`)
		}
	}
	return cmd
}

// forGateways are the only requests that need no signature.
var forGateways = []int32{remoting.RequestGatewayWatch, remoting.RequestGatewayHello}

// TestMatrix: each request, unsigned, and signed by a user without and one with permissions, an
// administrator and a node.
func TestMatrix(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("without", "", allow("Topic:other", "All"), allow("Group:other*", "All"))
	k.user("with", "", allow("Topic:T", "All"), allow("Group:G", "All"), allow("Cluster:C", "All"),
		allow("Topic:C_REPLY_TOPIC", "Pub"))
	k.user("admin", "Super")
	for code := range rules {
		any, admins, nodes := slices.Contains(forAnyUser, code), slices.Contains(forAdministrators, code),
			slices.Contains(forNodes, code)
		for _, who := range []struct {
			name string
			may  bool
		}{
			{"", false},
			{"unknown", false},
			{"without", any},
			{"with", !admins && !nodes},
			{"admin", !nodes},
			{auth.NodeUser, true},
		} {
			who.may = who.may || slices.Contains(forGateways, code)
			if remark := k.check(who.name, full(code)); (remark == "") != who.may {
				t.Errorf("%s from %q: %q, want allowed: %t", remoting.RequestCodeName(code), who.name, remark, who.may)
			} else if who.name != "" && remark != "" && !strings.Contains(remark, who.name) {
				t.Errorf("%s from %q: %q does not name the user", remoting.RequestCodeName(code), who.name, remark)
			}
		}
	}
	for _, name := range []string{"", "with", "admin", auth.NodeUser} {
		if remark := k.check(name, full(12345)); remark == "" {
			t.Errorf("a request without a rule is served to %q", name)
		}
	}
}

// TestAlways: in the other modes only requests about users are refused, and the rest is counted where it would be.
func TestAlways(t *testing.T) {
	for _, mode := range []auth.Mode{auth.Disabled, auth.Permissive} {
		k := newKit(t, mode)
		k.user("app", "")
		k.user("admin", "Super")
		for code, r := range rules {
			for _, who := range []string{"", "app", "admin"} {
				ofNodes := code == remoting.RequestListing || code == remoting.RequestJoinCluster ||
					code == remoting.RequestQuotaReport
				if remark := k.check(who, full(code)); (remark != "") != (ofNodes || r.always && who != "admin") {
					t.Errorf("%s: %s from %q: %q", mode, remoting.RequestCodeName(code), who, remark)
				}
			}
		}
		if s := k.Stats(); s.Refused == 0 || (s.Passed > 0) != (mode == auth.Permissive) {
			t.Errorf("%s: %+v", mode, s)
		}
	}
}
