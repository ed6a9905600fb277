package processtest

import (
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"raftmq/scripts/testkit/wire"
	"raftmq/transport/client"
	"raftmq/transport/keys"
	"raftmq/transport/remoting"

	"github.com/getkin/kin-openapi/openapi3"
)

// apiTour uses every route of a node with access control.
type apiTour struct {
	describedAPI // as an administrator
	node         *securedNode
	application  *client.Client
}

// A new route needs a request in one of the steps of this test.
func TestResponsesMatchTheOpenAPIDescription(t *testing.T) {
	t.Parallel()
	n := startSecuredNode(t)
	n.admin("user list") // It waits for the first administrator.
	admin, err := keys.ReadCredentials(n.path("security/tools.yml"))
	if err != nil {
		t.Fatal(err)
	}
	conn, err := client.Dial(client.With(t.Context(), client.Options{Credentials: client.Credentials(admin)}), n.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	anonymous := newDescribedAPI(t, int(netip.MustParseAddrPort(n.addr).Port())+3)
	anonymous.await("GET /v1/session", `"none"`)
	a := apiTour{anonymous.signIn(admin.AccessKey, admin.SecretKey), n, conn}

	a.topicsAndMessages()
	a.consumerGroups()
	a.deadLetters()
	a.timersAndTransactions()
	a.liteTopics()
	a.clusterAndNode()
	a.users()
	a.errors()
	a.plantedMismatches()
	a.ok("GET /v1/topics/orders/purge")
	a.ok("POST /v1/topics/orders/purge {}")
	a.ok("POST /v1/groups/billing/delete {}")
	a.ok("POST /v1/topics/orders/delete {}")
	a.checkCoverage()
}

func (a apiTour) invoke(code int32, body []byte, fields ...string) {
	a.t.Helper()
	resp, err := a.application.Invoke(a.t.Context(), wire.Request(code, body, fields...))
	if err != nil {
		a.t.Fatal(err)
	}
	wire.Want(a.t, resp, remoting.ResponseSuccess)
}

func (a apiTour) produce(properties string, fields ...string) {
	a.t.Helper()
	a.invoke(remoting.RequestSendMessage, []byte("\xff"), wire.SendFields("orders", 0, properties, fields...)...)
}

func (a apiTour) topicsAndMessages() {
	a.ok(`POST /v1/topics {"topic":"orders","queues":1}`)
	a.ok(`POST /v1/topics/orders {"retention":"12h","dedupWindow":"2m"}`)
	a.ok("GET /v1/topic-settings?topic=orders")
	a.ok("GET /v1/group-settings")
	a.ok("GET /v1/topics?all=true&limit=2")
	for _, id := range []string{"A1", "B2", "C3"} {
		a.produce("UNIQ_KEY\x01" + id)
	}
	sent := a.ok(`POST /v1/messages {"topic":"orders","body":"hello","tag":"t","keys":"k","properties":{"a":"b"}}`)
	for _, search := range []string{"key=k", "queue=0&limit=2", "from=1h"} {
		a.await("GET /v1/messages?topic=orders&"+search, "hello")
	}
	a.await("GET /v1/topics/orders/newest?text=hell", "hello")
	a.await(fmt.Sprint("GET /v1/messages/", sent["id"]), "hello")
	a.await(fmt.Sprint("GET /v1/messages/", sent["id"], "/body"), "hello")
	a.ok("GET /v1/topics?sort=messages")
}

func (a apiTour) consumerGroups() {
	a.ok(`POST /v1/groups/billing {"retryMaxTimes":3,"consumeEnable":true}`)
	a.ok(`POST /v1/groups/billing/reset {"topic":"orders","queues":[{"broker":"raftmq-a","queue":0,"to":0}]}`)
	a.ok("GET /v1/groups/billing/reset?topic=orders&shiftBy=1")
	a.invoke(remoting.RequestPopMessage, nil, "consumerGroup", "billing", "topic", "orders", "queueId", "0",
		"maxMsgNums", "4", "invisibleTime", "3600000", "pollTime", "0", "bornTime", "1", "initMode", "0")
	a.ok("GET /v1/groups/billing/lag/orders")
	a.ok("GET /v1/groups/billing/in-flight?limit=2")
	a.ok(`POST /v1/groups/billing/release {"id":"A1"}`)
	a.ok(`POST /v1/groups/billing/dead-letter {"id":"B2"}`)
	a.ok(`POST /v1/groups/billing/dead-letter {"id":"C3"}`)
	a.application.OnRequest(func(*remoting.Command) *remoting.Command { return &remoting.Command{Body: []byte("{}")} })
	a.invoke(remoting.RequestHeartBeat, wire.HeartbeatBody("worker", "billing", "orders"))
	a.await("GET /v1/messages/B2/trace?topic=orders", "dead letter")
	a.await("GET /v1/groups?sort=lag", "troubles")
	a.await("GET /v1/cluster", "billing")
	for _, path := range []string{"groups/billing", "topics/orders", "producers", "consumers"} {
		a.ok("GET /v1/" + path)
	}
}

func (a apiTour) deadLetters() {
	a.await("GET /v1/dead-letters/billing/export", `"C3"`)
	a.ok(`POST /v1/dead-letters/billing/discard {"broker":"raftmq-a","offsets":[1]}`)
	a.await("GET /v1/dead-letters/billing", "settled")
	a.ok("GET /v1/dead-letters")
	a.ok(`POST /v1/dead-letters/billing/resend {"limit":1}`)
}

func (a apiTour) timersAndTransactions() {
	a.produce("UNIQ_KEY\x01D4\x02TIMER_DELAY_SEC\x013600")
	timer := a.await("GET /v1/timers?topic=orders", `"D4"`)["messages"].([]any)[0].(map[string]any)
	a.ok(fmt.Sprintf(`POST /v1/timers/recall {"topic":"orders","recallHandle":%q}`, timer["recallHandle"]))
	for _, action := range []string{"check", "commit", "rollback"} {
		a.produce("TRAN_MSG\x01true\x02PGROUP\x01pg\x02UNIQ_KEY\x01to-"+action, "sysFlag", "4")
		a.await("GET /v1/transactions?state=open", "to-"+action)
		a.ok("POST /v1/transactions/to-" + action + "/" + action + ` {"topic":"orders"}`)
	}
}

func (a apiTour) clusterAndNode() {
	a.node.admin("quota set orders --max-queues 1")
	a.ok("GET /v1/quotas")
	a.await("GET /v1/cluster", "quota")
	a.ok(`POST /v1/cluster/transfer {"to":"n1"}`)
	a.ok("GET /v1/broker-groups")
	a.await("GET /v1/history?span=day", `"lag"`)
	for path, file := range map[string]string{"/v1/status": "http.token", "/metrics": "metrics.token"} {
		token, err := os.ReadFile(a.node.path("security/n1/" + file))
		if err != nil {
			a.t.Fatal(err)
		}
		a.as(strings.TrimSpace(string(token))).ok("GET " + path)
	}
	for _, path := range []string{"/health/live", "/health/ready", "/health/leader", "/v1/openapi.json"} {
		a.as("").await("GET "+path, "true")
	}
}

func (a apiTour) users() {
	a.ok(`POST /v1/users {"name":"shop"}`)
	secret := a.ok(`POST /v1/users/shop {"newSecret":true,"oldSecret":true}`)["secretKey"]
	a.ok(`POST /v1/users/shop/permissions {"resource":"Topic:orders","decision":"allow","actions":["Pub"],` +
		`"sources":["127.0.0.1"]}`)
	a.ok("GET /v1/users")
	a.ok("GET /v1/users/shop")
	shop := a.signIn("shop", secret)
	shop.ok("GET /v1/session")
	shop.ok("GET /v1/allowed")
	shop.ok("GET /v1/allowed?topic=orders&group=billing")
	shop.expect(http.StatusForbidden, "GET /v1/users")
	shop.expect(http.StatusForbidden, "GET /v1/history")
	shop.expect(http.StatusForbidden, `POST /v1/groups/billing/release {"id":"A1"}`)
	a.ok(`POST /v1/users/shop/permissions/delete {"resource":"Topic:orders"}`)
	a.ok("POST /v1/users/shop/delete {}")
}

// errors provokes the errors that any route can have, wherever the description names them, and some of single routes.
func (a apiTour) errors() {
	form := a.describedAPI
	form.contentType = "text/plain"
	for line, op := range a.operations {
		if op.Responses.Status(http.StatusUnauthorized) != nil {
			a.as("wrong").expect(http.StatusUnauthorized, line)
		}
		if op.Responses.Status(http.StatusBadRequest) != nil && op.OperationID != "getSession" {
			a.expect(http.StatusBadRequest, line+"?unknown=1")
		}
		if op.RequestBody != nil {
			form.expect(http.StatusUnsupportedMediaType, line+" {}")
		}
	}
	for _, list := range []string{"topics", "groups", "users", "messages"} {
		a.expect(http.StatusNotFound, "GET /v1/"+list+"/missing")
	}
	a.expect(http.StatusConflict, `POST /v1/topics {"topic":"orders"}`)
	a.expect(http.StatusConflict, `POST /v1/cluster/transfer {"to":"missing"}`)
	a.expect(http.StatusBadGateway, "GET /v1/timers?topic=missing")
}

// plantedMismatches shows that the validator looks into the items of a list.
func (a apiTour) plantedMismatches() {
	schema := a.doc.Components.Schemas["BrokerGroupUse"].Value
	right := *schema
	for what, wrong := range map[string]*openapi3.Schema{
		"another type":         openapi3.NewObjectSchema().WithProperty("name", openapi3.NewInt64Schema()),
		"a missing field":      openapi3.NewObjectSchema().WithRequired([]string{"size"}),
		"an undescribed field": {AdditionalProperties: right.AdditionalProperties},
	} {
		*schema = *wrong
		if _, _, mismatch := a.try("GET /v1/broker-groups"); mismatch == nil {
			a.t.Errorf("the validator does not notice %s", what)
		}
	}
	*schema = right
}

// checkCoverage wants a success of each operation, and an item in each list that its response always has.
func (a apiTour) checkCoverage() {
	mayStayEmpty := []string{"getHistory leaderChanges"}
	for line, op := range a.operations {
		if !a.seen[op.OperationID+" 200"] {
			a.t.Errorf("no step of this test has a successful %s", line)
		}
		content := op.Responses.Status(http.StatusOK).Value.Content.Get("application/json")
		if content == nil {
			continue
		}
		for _, name := range content.Schema.Value.Required {
			list := op.OperationID + " " + name
			isList := content.Schema.Value.Properties[name].Value.Type.Is("array")
			if isList && !a.seen[list] && !slices.Contains(mayStayEmpty, list) {
				a.t.Errorf("%s: the list %s was always empty, so its items were not checked", line, name)
			}
		}
	}
}

func TestResponsesWithoutALeaderMatchTheOpenAPIDescription(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 8)
	startServer(t, serverArgs(t.TempDir(), port, "--bootstrap-expect", "3")...)
	a := newDescribedAPI(t, port+3)
	a.await("GET /v1/cluster", "n1")
	a.ok("GET /v1/status")
	for _, path := range []string{"/health/ready", "/health/leader", "/v1/topics"} {
		a.expect(http.StatusServiceUnavailable, "GET "+path)
	}
}
