package guard

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/scripts/testkit"
	"raftmq/transport/auth"
	"raftmq/transport/auth/plainacl"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
	"raftmq/transport/signature"
)

// Generated accounts, and a change of each by updateAclConfig, are asked the same questions here as on a real RocketMQ
// 4.9.4, whose answers are in answersFile. "scripts/compare-rocketmq --accounts" records them again.

var (
	accountsTo = flag.String("accounts-to", "", "write the generated accounts to this `file`")
	rocketMQ   = flag.String("rocketmq", "", "record the answers of the broker at this `address`, which has them")
)

const (
	answersFile = "testdata/rocketmq-4.9.4-answers.txt"
	accounts    = 300
	rootAccount = "root-account"
)

var (
	askedTopics = []string{"orders", "payments", "log_1", "%DLQ%billing", "SCHEDULE_TOPIC_XXXX", "RMQ_SYS_TRACE_TOPIC",
		"%RETRY%billing", "unlisted"}
	askedGroups = []string{"billing", "shipping", toolsGroup, "unlisted"}
)

// generate returns the text of a plain_acl.yml, and for each of its accounts a change.
func generate() (file []byte, changes []plainacl.Account) {
	r := rand.New(rand.NewPCG(4, 9))
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	valid := []string{"PUB", "SUB", "SUB", "PUB|SUB", "PUB|SUB", "SUB|PUB", "DENY"}
	sloppy := slices.Concat(valid, valid, []string{"pub", "sub", "ANY", "PUB | SUB", "Pub|Sub"})
	list := func(names, perms []string) (entries []string) {
		for range max(0, r.IntN(6)-1) {
			entries = append(entries, pick(names...)+"="+pick(perms...))
		}
		return entries
	}
	account := func(i int, topics, groups, perms []string) plainacl.Account {
		name := fmt.Sprintf("account-%03d", i)
		defaults := append([]string{"", "", ""}, perms...)
		return plainacl.Account{
			AccessKey: name, SecretKey: secretOf(name), Admin: r.IntN(3) == 0,
			DefaultTopicPerm: pick(defaults...), DefaultGroupPerm: pick(defaults...),
			TopicPerms: list(topics, perms), GroupPerms: list(groups, perms),
		}
	}
	file = fmt.Appendf(nil, "accounts:\n- {accessKey: %s, secretKey: %q, admin: true}\n", rootAccount,
		secretOf(rootAccount))
	for i := range accounts {
		a := account(i, append(askedTopics[:7:7], "log_*", "*"), append(askedGroups[:3:3], "bill*"), sloppy)
		file = fmt.Appendf(file, "- accessKey: %s\n  secretKey: %s\n  admin: %t\n", a.AccessKey, a.SecretKey, a.Admin)
		for _, field := range [][2]string{{"defaultTopicPerm", a.DefaultTopicPerm},
			{"defaultGroupPerm", a.DefaultGroupPerm}} {
			if field[1] != "" {
				file = fmt.Appendf(file, "  %s: %s\n", field[0], field[1])
			}
		}
		for key, entries := range map[string][]string{"topicPerms": a.TopicPerms, "groupPerms": a.GroupPerms} {
			if len(entries) > 0 {
				file = fmt.Appendf(file, "  %s:\n  - '%s'\n", key, strings.Join(entries, "'\n  - '"))
			}
		}
		changes = append(changes, account(i, askedTopics[:7], askedGroups[:3], valid))
	}
	return file, changes
}

// probe is a question. The requests lack fields, so that a broker which permits one does not carry it out.
type probe struct {
	cmd *remoting.Command
	// same: RaftMQ must also allow it where RocketMQ does.
	same bool
}

func probes() (all []probe) {
	ask := func(same bool, code int32, fields ...string) *remoting.Command {
		all = append(all, probe{request(code, fields...), same})
		return all[len(all)-1].cmd
	}
	for _, topic := range askedTopics {
		plain := !auth.HoldsCopies([]byte(topic)) && topic != record.TraceTopic
		ask(plain, remoting.RequestSendMessageV2, "a", "billing", "b", topic)
		ask(plain, remoting.RequestSendMessage, "topic", topic)
		ask(plain, remoting.RequestQueryMessage, "topic", topic)
		ask(false, remoting.RequestUpdateAndCreateTopic, "topic", topic)
		for _, group := range askedGroups {
			ask(plain, remoting.RequestPullMessage, "topic", topic, "consumerGroup", group)
			ask(plain, remoting.RequestUpdateConsumerOffset, "topic", topic, "consumerGroup", group)
		}
		ask(plain, remoting.RequestHeartBeat).Body = fmt.Appendf(nil,
			`{"clientID":"c","consumerDataSet":[{"groupName":"shipping","subscriptionDataSet":[{"topic":%q}]}]}`, topic)
	}
	for _, group := range askedGroups {
		ask(true, remoting.RequestConsumerSendMsgBack, "group", group)
		ask(true, remoting.RequestUnregisterClient, "consumerGroup", group)
		ask(true, remoting.RequestGetConsumerListByGroup, "consumerGroup", group)
	}
	ask(false, remoting.RequestDeleteTopicInBroker, "topic", "absent")
	ask(false, remoting.RequestDeleteSubscriptionGroup, "groupName", "absent")
	ask(true, remoting.RequestUpdateBrokerConfig)
	ask(true, remoting.RequestGetBrokerClusterInfo)
	return all
}

// accountRequest is the request that mqadmin sends for an account.
func accountRequest(a plainacl.Account) *remoting.Command {
	cmd := request(remoting.RequestUpdateAndCreateACLConfig, a.Fields()...)
	cmd.Ext = slices.DeleteFunc(cmd.Ext, func(f remoting.Field) bool { return len(f.Value) == 0 })
	return cmd
}

// signedByStock returns a request as RocketMQ's clients sign it.
func signedByStock(name string, cmd *remoting.Command) *remoting.Command {
	signed := cmd.Clone()
	signed.Set(signature.AccessKeyField, name)
	slices.SortFunc(signed.Ext, func(a, b remoting.Field) int { return strings.Compare(a.Key, b.Key) })
	mac := hmac.New(sha1.New, []byte(secretOf(name)))
	for _, f := range signed.Ext {
		mac.Write(f.Value)
	}
	mac.Write(signed.Body)
	signed.Set(signature.SignatureField, base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	return signed
}

// TestAccountsAsOnRocketMQ: no account may do more than on RocketMQ, neither as imported, nor after updateAclConfig,
// nor after it was imported again. With ordinary topics it may do the same.
func TestAccountsAsOnRocketMQ(t *testing.T) {
	testkit.TooSlowForRace(t)
	text, changes := generate()
	file, err := plainacl.Parse("plain_acl.yml", text)
	if err != nil {
		t.Fatal(err)
	}
	golden, err := os.ReadFile(answersFile)
	if err != nil {
		t.Fatal(err)
	}
	answers := strings.Fields(string(golden))
	if len(answers) != 3*accounts {
		t.Fatalf("%s has %d words", answersFile, len(answers))
	}
	k := newKit(t, auth.Enforcing)
	q, questions := &Requests{Access: k.Access, Users: k.users()}, probes()
	allowedHere, allowedThere := 0, 0
	for i, change := range changes {
		imported := file.Accounts[1+i]
		losesGroup := strings.Contains(fmt.Sprint(imported.TopicPerms), "%RETRY%") // see plainacl's withRetryTopics
		for _, step := range []struct {
			account plainacl.Account
			there   string
		}{{file.Accounts[0], ""}, {imported, answers[3*i+1]}, {change, answers[3*i+2]}, {imported, answers[3*i+1]}} {
			if _, err := q.putAccount(t.Context(), accountRequest(step.account)); err != nil {
				t.Fatalf("%+v: %v", step.account, err)
			}
			g := k.guard(home)
			for j := range step.there {
				p := questions[j]
				code, remark := g.Check(signedByStock(imported.AccessKey, p.cmd))
				here, there := code == 0, step.there[j] == '1'
				if here && !there || p.same && there && !here && (step.account.Whole || !losesGroup) {
					t.Fatalf("%s %q: RocketMQ allows it: %t, RaftMQ: %t %s\nimported: %+v\nnow: %+v",
						remoting.RequestCodeName(p.cmd.Code), p.cmd.Ext, there, here, remark, imported, step.account)
				}
				if here {
					allowedHere++
				}
			}
			g.Close()
			allowedThere += strings.Count(step.there, "1")
		}
	}
	t.Logf("%d questions: RocketMQ allows %d, RaftMQ %d", 3*accounts*len(questions), allowedThere, allowedHere)
}

// TestRecordAccounts is the part of scripts/compare-rocketmq that speaks to RocketMQ.
func TestRecordAccounts(t *testing.T) {
	text, changes := generate()
	if *accountsTo != "" {
		if err := os.WriteFile(*accountsTo, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if *rocketMQ == "" {
		t.Skip("needs a RocketMQ: scripts/compare-rocketmq --accounts")
	}
	broker, err := client.Dial(t.Context(), *rocketMQ)
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	invoke := func(name string, cmd *remoting.Command) *remoting.Command {
		resp, err := broker.Invoke(t.Context(), signedByStock(name, cmd))
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	lines := make([]string, accounts)
	askAll := func() {
		for i, a := range changes {
			lines[i] += " "
			for _, p := range probes() {
				switch remark := invoke(a.AccessKey, p.cmd).Remark; {
				case !strings.Contains(remark, "AclException"):
					lines[i] += "1"
				case strings.Contains(remark, "permission"):
					lines[i] += "0"
				default:
					t.Fatalf("%s, request %d: %s", a.AccessKey, p.cmd.Code, remark)
				}
			}
		}
	}
	askAll()
	last := plainacl.Account{AccessKey: "last-account", SecretKey: secretOf("last-account")}
	for _, a := range append(changes[:accounts:accounts], last) {
		testkit.Eventually(t, "the broker takes a change", func() bool { // not while it reads its file
			return invoke(rootAccount, accountRequest(a)).Code == 0
		})
	}
	testkit.Eventually(t, "the broker has read its file again", func() bool {
		return !strings.Contains(invoke(last.AccessKey, request(remoting.RequestGetMaxOffset)).Remark, "AclException")
	})
	askAll()
	var golden []byte
	for i, a := range changes {
		golden = fmt.Appendf(golden, "%s%s\n", a.AccessKey, lines[i])
	}
	if err := os.WriteFile(answersFile, golden, 0o644); err != nil {
		t.Fatal(err)
	}
}
