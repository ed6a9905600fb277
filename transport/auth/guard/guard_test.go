package guard

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
	"raftmq/transport/signature"
)

func (k *kit) send(name, topic string) (allowed bool) {
	return k.check(name, request(remoting.RequestSendMessageV2, "b", topic)) == ""
}

func (k *kit) pull(name, topic, group string) (allowed bool) {
	return k.check(name, request(remoting.RequestPullMessage, "topic", topic, "consumerGroup", group)) == ""
}

// TestPermissions: which permission decides.
func TestPermissions(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	fallback := deny("Topic:*", "All")
	fallback.Default = true
	from := allow("Topic:near", "Pub")
	from.Sources = []string{"10.1.0.0/16", "::1"}
	far := allow("Topic:far", "Pub")
	far.Sources = []string{"10.2.0.1"}
	k.user("app", "", allow("Topic:orders*", "Pub"), deny("Topic:orders-secret*", "All"),
		allow("Topic:orders-secret-1", "Pub"),
		deny("Topic:orders-2", "Pub"), from, far, allow("Group:g", "Sub"), allow("Topic:in", "Sub"),
		allow("Topic:%DLQ%named", "Sub"), fallback)
	k.user("all", "", allow("*", "pub", "sub"), deny("Topic:*", "Sub"))
	for _, test := range []struct {
		what string
		got  bool
		want bool
	}{
		{"a prefix", k.send("app", "orders-1"), true},
		{"a longer prefix", k.send("app", "orders-secret-2"), false},
		{"a name in it", k.send("app", "orders-secret-1"), true},
		{"a name that is denied", k.send("app", "orders-2"), false},
		{"another topic", k.send("app", "price"), false},
		{"from the right address", k.send("app", "near"), true},
		{"from a wrong address", k.send("app", "far"), false},
		{"to consume", k.pull("app", "in", "g"), true},
		{"to consume with another group", k.pull("app", "in", "h"), false},
		{"to consume what it may publish to", k.pull("app", "orders-1", "g"), false},
		{"the retry topic of its group", k.pull("app", "%RETRY%g", "g"), true},
		{"to send to it", k.send("app", "%RETRY%g"), true},
		{"the retry topic of another group", k.pull("app", "%RETRY%h", "g"), false},
		{"the dead letters of its group", k.pull("app", "%DLQ%g", "g"), false}, // Topic:* denies by default
		{"dead letters that are named", k.pull("app", "%DLQ%named", "g"), true},
		{"traces", k.send("app", "RMQ_SYS_TRACE_TOPIC"), true},
		{"to read traces", k.pull("app", "RMQ_SYS_TRACE_TOPIC", "g"), false},
		{"the route of new topics",
			k.check("app", request(remoting.RequestGetRouteInfoByTopic, "topic", "TBW102")) == "", true},
		{"a topic's type before all types, denied", k.pull("all", "T", "g"), false},
		{"a topic's type before all types, not named", k.send("all", "T"), true},
		{"dead letters without a permission for the topic", k.pull("all", "%DLQ%g", "g"), false},
	} {
		if test.got != test.want {
			t.Errorf("%s: allowed %t", test.what, test.got)
		}
	}
	remark := k.check("app", request(remoting.RequestSendMessageV2, "b", "price"))
	if want := "access control: user app may not publish to topic price from 10.1.2.3: a permission denies " +
		"it"; remark != want {
		t.Errorf("got %q, want %q", remark, want)
	}
}

// TestUnknownAndWrong: a wrong secret and an unknown user get the same answer.
func TestUnknownAndWrong(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("app", "Super")
	cmd := request(remoting.RequestSendMessageV2, "b", "T")
	wrong := k.as("app", cmd)
	wrong.Body = []byte("x")
	_, ofWrong := k.guard(home).Check(wrong)
	ofUnknown := k.check("bpp", cmd)
	if ofWrong == "" || strings.ReplaceAll(ofWrong, "app", "bpp") != ofUnknown {
		t.Errorf("wrong secret: %q, unknown user: %q", ofWrong, ofUnknown)
	}
}

// TestChangesCountAtOnce: on an open connection too.
func TestChangesCountAtOnce(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("app", "", allow("Topic:T", "Pub"))
	g := k.guard(home)
	cmd := k.as("app", request(remoting.RequestSendMessageV2, "b", "T"))
	check := func(when string, want bool) {
		t.Helper()
		if code, remark := g.Check(cmd.Clone()); (code == 0) != want {
			t.Errorf("%s: %d %q", when, code, remark)
		}
	}
	tables := k.cfg.Tables
	change := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check("at first", true)
	change(tables.DeletePermissions(command.PermissionsDelete{User: "app"}))
	check("without the permission", false)
	change(tables.PutUser(command.UserPut{User: command.User{Name: "app", Type: command.UserSuper}}))
	check("as an administrator", true)
	change(tables.PutUser(command.UserPut{User: command.User{Name: "app", Status: command.UserDisabled}}))
	check("disabled", false)
	change(tables.PutUser(command.UserPut{User: command.User{Name: "app", Status: command.UserEnabled}}))
	check("enabled again", true)
	change(tables.PutUser(command.UserPut{User: command.User{Name: "app", Secret: k.cfg.Key.Seal("app", "new")}}))
	check("with the old secret", false)
	change(tables.PutUser(command.UserPut{User: command.User{Name: "app", Secret: []byte("of another key")}}))
	check("with a secret that cannot be opened", false)
	change(tables.DeleteUser(command.UserDelete{Name: "app"}))
	check("deleted", false)
}

// TestReplay: a recorded request of an operator or a node is not another one, and an operator's not one of today.
func TestReplay(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("admin", "Super")
	for _, test := range []struct {
		name      string
		from, to  int32
		after     time.Duration
		mayRepeat bool
	}{
		{"admin", api.Drain.Code, api.Drain.Code, time.Minute, true},
		{"admin", api.Drain.Code, api.Leave.Code, 0, false},
		{"admin", api.Drain.Code, api.Drain.Code, time.Hour, false},
		{"admin", api.Drain.Code, api.Drain.Code, -time.Hour, false},
		{"admin", remoting.RequestSendMessage, remoting.RequestDeleteTopicInBroker, 0, false},
		{"admin", remoting.RequestSendMessage, remoting.RequestSendMessage, time.Hour, true},
		{auth.NodeUser, remoting.RequestSendMessage, remoting.RequestPullMessage, 0, false},
		// A node's clock may be off.
		{auth.NodeUser, remoting.RequestSendMessage, remoting.RequestSendMessage, time.Hour, true},
	} {
		k.now = time.Unix(1_700_000_000, 0)
		cmd := k.as(test.name, request(test.from))
		cmd.Code = test.to
		k.now = k.now.Add(test.after)
		if code, remark := k.guard(home).Check(cmd); (code == 0) != test.mayRepeat {
			t.Errorf("%+v: %d %q", test, code, remark)
		}
	}
	plain := request(api.Leave.Code, signature.AccessKeyField, "admin")
	plain.Set(signature.SignatureField, "k0N9nDAz6D01w7y6g41cYXMYns4=") // a stock client's signature has no code
	if code, _ := k.guard(home).Check(plain.Clone()); code == 0 {
		t.Error("an operator's request without its code is served")
	}
	// What a stock client signs has neither code nor time: only TLS keeps it from being sent again.
	plain.Code = remoting.RequestSendMessage
	for range 2 {
		if code, remark := k.guard(home).Check(plain.Clone()); code != 0 {
			t.Errorf("a stock client's request: %s", remark)
		}
	}
}

// TestFieldsOfNodes: a user cannot pass a send off as one that a node forwards for another address, or repeats.
func TestFieldsOfNodes(t *testing.T) {
	for _, test := range []struct {
		mode auth.Mode
		user string
		kept bool
	}{{auth.Enforcing, "admin", false}, {auth.Enforcing, auth.NodeUser, true}, {auth.Permissive, "", true}} {
		k := newKit(t, test.mode)
		k.user("admin", command.UserSuper)
		cmd := k.as(test.user, request(remoting.RequestSendMessageV2, "b", "T", leader.ForwardedField, "true",
			remoting.BornHostField, "10.9.9.9:1", remoting.RepeatedField, "true", remoting.TermField, "1"))
		_, remark := k.guard(home).Check(cmd)
		for _, field := range []string{
			leader.ForwardedField, remoting.BornHostField, remoting.RepeatedField, remoting.TermField,
		} {
			if remark != "" || (cmd.Get(field) != nil) != test.kept {
				t.Errorf("%+v, field %s: %q, fields %q", test, field, remark, cmd.Ext)
			}
		}
	}
}

// TestHomeGroupAsksAgain: a broker group that still knows a deleted administrator cannot change users or quotas for it.
func TestHomeGroupAsksAgain(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	list := &command.ListingHead{BrokerGroups: []command.BrokerGroup{{Name: "a"}, {Name: "b"}}}
	if err := k.cfg.Tables.CopyListing(command.ListingCopy{BrokerGroup: "b", Home: true, Head: list}); err != nil {
		t.Fatal(err)
	}
	k.user("admin", command.UserSuper)
	for _, code := range []int32{remoting.RequestAuthCreateUser, remoting.RequestPutKVConfig,
		api.ChangeQuotas.Code} {
		for user, allowed := range map[string]bool{"admin": true, "deleted": false} {
			if remark := k.check(auth.NodeUser,
				request(code, auth.UserField, "10.0.0.1 "+user)); (remark == "") != allowed {
				t.Errorf("%s for %s: %q", remoting.RequestCodeName(code), user, remark)
			}
		}
	}
}

// TestRequester: a handler that finds a topic asks for the user who has sent the request, also when another node has
// passed it on; clients cannot set that user themselves.
func TestRequester(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("app", "", allow("Topic:mine", "Sub"))
	k.user("admin", "Super")
	pass := func(name string, cmd *remoting.Command) *remoting.Command {
		t.Helper()
		cmd = k.as(name, cmd)
		if code, remark := k.guard(home).Check(cmd); code != 0 {
			t.Fatalf("%s: %s", name, remark)
		}
		return cmd
	}
	view := request(remoting.RequestViewMessageByID, auth.UserField, "10.1.2.3 admin")
	for _, test := range []struct {
		who         string
		mine, other bool
	}{{"app", true, false}, {"admin", true, true}, {auth.NodeUser, true, true}} {
		asked := pass(test.who, request(remoting.RequestViewMessageByID))
		if test.who == "app" {
			asked = pass("app", view)
		}
		for where, cmd := range map[string]*remoting.Command{"here": asked, "passed on": pass(auth.NodeUser, asked)} {
			if err := k.May(cmd, auth.Read, auth.Message{Topic: []byte("mine")}); (err == nil) != test.mine ||
				k.Sees(cmd, "mine") != test.mine {
				t.Errorf("%s, %s: its topic: %v", test.who, where, err)
			}
			if err := k.May(cmd, auth.Read, auth.Message{Topic: []byte("other")}); (err == nil) != test.other ||
				k.Sees(cmd, "other") != test.other {
				t.Errorf("%s, %s: another topic: %v", test.who, where, err)
			}
		}
	}
	send := pass("admin", request(remoting.RequestSendMessageV2, "b", "T", auth.UserField, "10.1.2.3 somebody"))
	if send.GetString(auth.UserField) != "10.1.2.3 admin" {
		t.Errorf("a client's claim reaches the handler: %+v", send)
	}
	var off *auth.Access
	if off.May(view, auth.Pub, auth.Message{Topic: []byte("T")}) != nil || !off.Sees(view, "T") {
		t.Error("without access control something is refused")
	}
}

func TestPublishesAny(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("nobody", "")
	k.user("reader", "", allow("Topic:mine", "Sub"), allow("Topic:our*", "Sub"), allow("Topic:%RETRY%g", "Pub"))
	k.user("exact", "", allow("Topic:mine", "Pub"))
	k.user("prefix", "", allow("Topic:our*", "Pub"))
	k.user("admin", "Super")
	users := map[string]bool{"nobody": false, "reader": false, "exact": true, "prefix": true, "admin": true}
	for name, want := range users {
		cmd := k.as(name, request(remoting.RequestEndTransaction))
		if code, remark := k.guard(home).Check(cmd); code != 0 {
			t.Fatalf("%s: %s", name, remark)
		}
		if got := k.PublishesAny(cmd); got != want {
			t.Errorf("%s may publish: %t", name, got)
		}
	}
}

// TestAudit: one line for each change that a user asks for, without secrets.
func TestAudit(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("admin", "Super")
	k.user("app", "")
	remove := request(api.RemoveNode.Code)
	remove.Body = []byte(`{"nodeId":"n3"}`)
	create := request(remoting.RequestAuthCreateUser, "username", "new")
	create.Body = []byte(`{"password":"do not show"}`)
	account := request(remoting.RequestUpdateAndCreateACLConfig, "accessKey", "new", "secretKey", "do not show")
	for _, cmd := range []*remoting.Command{remove, create, account,
		request(remoting.RequestSendMessage, "topic", "T")} {
		k.check("admin", cmd)
	}
	k.check("app", request(remoting.RequestDeleteTopicInBroker, "topic", "orders"))
	k.check("", request(remoting.RequestDeleteTopicInBroker, "topic", "orders"))
	k.check(auth.NodeUser, request(remoting.RequestDeleteTopicInBroker, "topic", "orders"))
	var lines []string
	for line := range strings.Lines(k.log.String()) {
		if strings.Contains(line, " audit: ") {
			lines = append(lines, line)
		}
	}
	want := []string{`what="{\"nodeId\":\"n3\"}" user=admin from=10.1.2.3 node=n1 outcome=permitted`,
		`what="username=new user=new type= status=" user=admin`, `what=accessKey=new user=admin`,
		`request=DELETE_TOPIC_IN_BROKER what=topic=orders user=app from=10.1.2.3 node=n1 outcome=refused`}
	if len(lines) != len(want) || strings.Contains(k.log.String(), "do not show") {
		t.Fatalf("%d lines, want %d:\n%s", len(lines), len(want), k.log.String())
	}
	for i := range want {
		if !strings.Contains(lines[i], want[i]) {
			t.Errorf("got %swant %s", lines[i], want[i])
		}
	}
}

// TestAuditOfARefusalInPermissiveMode: requests about users are refused in every mode, and the line says so.
func TestAuditOfARefusalInPermissiveMode(t *testing.T) {
	k := newKit(t, auth.Permissive)
	k.user("app", "")
	create := request(remoting.RequestAuthCreateUser, "username", "new")
	create.Body = []byte(`{"password":"p"}`)
	k.check("app", create)
	k.check("app", request(remoting.RequestDeleteTopicInBroker, "topic", "orders"))
	log := k.log.String()
	if strings.Count(log, "outcome=refused") != 1 ||
		!strings.Contains(log, `outcome="served, enforcing would refuse it"`) {
		t.Error(log)
	}
}

func TestChecksAllocateNothing(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("app", "", allow("Topic:T*", "Pub", "Sub"), allow("Group:g", "Sub"))
	for _, cmd := range []*remoting.Command{
		request(remoting.RequestSendMessageV2, "b", "T1"),
		request(remoting.RequestPullMessage, "topic", "%RETRY%g", "consumerGroup", "g"),
	} {
		g, cmd := k.guard(home), k.as("app", cmd)
		signed := len(cmd.Ext)
		if n := testing.AllocsPerRun(100, func() {
			cmd.Ext = cmd.Ext[:signed] // without UserField
			if code, remark := g.Check(cmd); code != 0 {
				t.Fatal(remark)
			}
		}); n != 0 {
			t.Errorf("%s: %v allocations", remoting.RequestCodeName(cmd.Code), n)
		}
	}
}

// FuzzCheck: whatever a peer sends, it does not pass without a signature and does not stop the node.
func FuzzCheck(f *testing.F) {
	k := newKit(f, auth.Enforcing)
	k.user("app", "", allow("*", "All"))
	for code := range rules {
		f.Add(remoting.AppendFrame(nil, full(code))[remoting.LengthSize:])
		f.Add(remoting.AppendFrame(nil, k.as("app", full(code)))[remoting.LengthSize:])
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		var cmd remoting.Command
		if remoting.DecodeFrame(frame, &cmd, nil) != nil || slices.Contains(forGateways, cmd.Code) {
			return
		}
		signed := cmd.GetString(signature.SignatureField)
		code, remark := k.guard(home).Check(&cmd)
		if code == 0 && len(signed) != signature.Length || code != 0 && remark == "" {
			t.Fatalf("answer %d %q to %+v", code, remark, cmd)
		}
		_ = k.May(&cmd, auth.Pub, auth.Message{Topic: []byte("T")})
		_ = what(&cmd)
	})
}

func BenchmarkCheck(b *testing.B) {
	k := newKit(b, auth.Enforcing)
	k.user("app", "", allow("Topic:T", "Pub"))
	cmd := request(remoting.RequestSendMessageV2, "b", "T", "a", "pg", "i", "WAIT\x01true\x02", "g", "1700000000000")
	cmd.Body = make([]byte, 1024)
	g, cmd := k.guard(home), k.as("app", cmd)
	b.SetBytes(int64(len(cmd.Body)))
	b.ReportAllocs()
	signed := len(cmd.Ext)
	for b.Loop() {
		cmd.Ext = cmd.Ext[:signed] // without UserField
		if code, remark := g.Check(cmd); code != 0 {
			b.Fatal(remark)
		}
	}
}

func TestAuditOfUnsignedChanges(t *testing.T) {
	k := newKit(t, auth.Permissive)
	k.check("", request(remoting.RequestDeleteTopicInBroker, "topic", "orders"))
	k.check("", request(remoting.RequestAuthCreateUser, "username", "new")) // refused in every mode
	log := k.log.String()
	if strings.Count(log, " audit: ") != 1 || !strings.Contains(log, `what=topic=orders user="" from=10.1.2.3`) {
		t.Errorf("expected one audit line, for the change that was served:\n%s", log)
	}
}
