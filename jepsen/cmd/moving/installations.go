package main

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/scripts/testkit/fakerocketmq"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
	"raftmq/transport/tlsconn"
)

// These parts move topics in other installations than one name server and one broker.

func (s *site) masters() {
	s.host.hasReplicas = true
	s.host.settings = []string{"traceTopicEnable=true"}
	s.startNameServers(9876, 9886)
	brokers := []string{"broker-a", "broker-b"}
	for i, name := range brokers {
		s.startBroker(name, 10911+100*i)
		s.startBroker(name, 10931+100*i, "brokerId=1", "brokerRole=SLAVE")
	}
	s.startApplications("-Dtrace=true")
	for _, name := range brokers {
		s.createTopics(name, "clicks", "events", "orders", keptTopic)
	}
	for _, nameServer := range s.host.nameServers {
		_, err := s.ask(nameServer, remoting.RequestPutKVConfig, "", "namespace", "ORDER_TOPIC_CONFIG",
			"key", "orders", "value", "broker-a:4;broker-b:4")
		s.must(err)
	}
	checkUnmoved := s.remember()
	s.startNodes("--trace-topic-enable", "--standby-names=true")
	s.startBasicLoad(4)
	s.consume("orderly", "orders", "first", "second")
	s.produce("keyed", "orders", 4)
	s.startGoClients("events")
	s.awaitFlow()

	s.refused("topic move clicks --pause --on "+ownBroker, "could not keep the order")
	s.forgetNameServer()
	s.moveWithOrders("clicks events", ownBroker, at(whenShown, s.restartNameServer))
	_, hasStandby := s.route(s.host.nameServers[0], "clicks").Leader(ownBroker + "-standby")
	s.expect(hasStandby, "the route of clicks has no standby name")
	s.checkTraces()
	s.cutOffLeader()
	s.moveWithOrders("events", "broker-a,broker-b")
	s.goBackWithoutNodes()
	checkUnmoved()
}

func (s *site) moveWithOrders(topics, to string, cues ...cue) {
	var moving sync.WaitGroup
	flags := fmt.Sprint(" --on ", to, " --timeout ", patience) // A name server may need minutes for its restart.
	moving.Go(func() { s.run("topic move orders --pause" + flags) })
	s.run("topic move "+topics+flags, cues...)
	moving.Wait()
}

// forgetNameServer lets a broker report, for a moment, a name server that --register-with lacks.
func (s *site) forgetNameServer() {
	setting := "namesrvAddr=" + strings.Join(s.host.nameServers, ";")
	s.askMaster("broker-b", remoting.RequestUpdateBrokerConfig, setting+";"+addressAt(9896))
	s.refused("topic move clicks --on "+ownBroker, "broker-b has 3 name servers")
	s.askMaster("broker-b", remoting.RequestUpdateBrokerConfig, setting)
}

func (s *site) restartNameServer() {
	log.Print("restarting a name server")
	s.host.kill[s.host.nameServers[1]]()
	s.awaitOutput("cluster status", "its registration with RocketMQ's name server "+s.host.nameServers[1]+" fails")
	s.startNameServer(9886)
	s.awaitRegistered()
}

// checkTraces looks on RocketMQ for the trace of a send that RaftMQ has stored.
func (s *site) checkTraces() {
	const topic = "RMQ_SYS_TRACE_TOPIC"
	err := within(time.Minute, func() error {
		var stats remoting.TopicStatsTable
		s.must(stats.Decode(s.askMaster("broker-a", remoting.RequestGetTopicStatsInfo, "", "topic", topic)))
		traces, err := s.ask(s.master("broker-a"), remoting.RequestPullMessage, "", "consumerGroup", "TOOLS_CONSUMER",
			"topic", topic, "queueId", "0", "queueOffset", fmt.Sprint(max(stats.OffsetTable[0].MaxOffset-32, 0)),
			"maxMsgNums", "32", "sysFlag", "4", "commitOffset", "0", "suspendTimeoutMillis", "0", "subscription", "*",
			"subVersion", "0", "expressionType", "TAG")
		return unless(strings.Contains(string(traces), s.master(ownBroker)), "no trace names RaftMQ (%v)", err)
	})
	s.expect(err == nil, "%v", err)
}

// cutOffLeader separates the leader from its followers, but not from the name servers and the clients.
func (s *site) cutOffLeader() {
	former, began := s.leader(), time.Now()
	s.ledger.excuse(movedTopics, began, began.Add(faultTime))
	s.must(cluster.Isolate(s.network, former.Index, 3, false))
	isReplaced := func() error {
		return unless(s.master(ownBroker) != former.Addrs.Client, "the routes name the leader that is cut off")
	}
	s.await(isReplaced)
	log.Printf("the routes name another leader %.0f s after the cut", time.Since(began).Seconds())
	for range 25 { // That covers two of its periodic registrations.
		time.Sleep(time.Second)
		s.must(isReplaced())
	}
	s.must(cluster.Heal(s.network, 3))
}

// goBackWithoutNodes follows the guide's section for an outage. As it says, broadcasting consumers can miss messages.
func (s *site) goBackWithoutNodes() {
	s.settle()
	s.ledger.release("clicks-broadcasting")
	s.tell("stop", "producers")
	s.produce("plain", "clicks", 4)
	s.produce("plain", keptTopic, 2)
	began := time.Now()
	for _, n := range s.nodes.Nodes() {
		s.must(n.Kill())
	}
	s.follow("If RaftMQ is down")
	s.tell("flush")
	before := s.ledger.reached("clicks")
	s.await(func() error {
		s.tell("flush")
		return unless(s.ledger.reached("clicks") > before, "no send succeeds without RaftMQ")
	})
	log.Printf("sends succeed again %.0f s after all nodes were killed", time.Since(began).Seconds())
	s.ledger.excuse("clicks", began, time.Now())
	s.must(s.nodes.StartAll())
	s.awaitRegistered()
}

func (s *site) dledger() {
	s.host.hasReplicas = true
	s.startNameServers(9876)
	peers := fmt.Sprintf("dLegerPeers=n0-%s;n1-%s;n2-%s", addressAt(10916), addressAt(10936), addressAt(10956))
	for i := range 3 {
		s.startBroker("broker-a", 10911+20*i, "enableDLegerCommitLog=true", "dLegerGroup=broker-a", peers,
			fmt.Sprint("dLegerSelfId=n", i))
	}
	s.startApplications()
	s.createTopics("broker-a", "clicks", keptTopic)
	checkReturned := s.remember("clicks")
	s.startNodes()
	s.startBasicLoad(4)
	s.awaitFlow()
	for i := range 3 { // A replica copies the topics only from time to time.
		s.await(func() error {
			table, err := s.ask(addressAt(10911+20*i), remoting.RequestGetAllTopicConfig, "")
			return unless(strings.Contains(string(table), `"clicks"`), "replica %d lacks the topic (%v)", i, err)
		})
	}
	// The next master may not have copied the last permissions. The command then says so, and is repeated.
	said, err := s.try("topic move clicks --on "+ownBroker, at(whenClosed, func() {
		log.Print("killing DLedger's leader")
		s.ledger.excuse(allTopics, time.Now(), time.Now().Add(faultTime))
		s.host.kill[s.master("broker-a")]()
	}))
	s.expect(err == nil || strings.Contains(said, "by a failover"), "the move has failed for another reason")
	s.run("topic move clicks --on " + ownBroker)
	s.run("topic move clicks --on broker-a")
	checkReturned()
}

const applicationSecret = "secret-of-the-application"

func (s *site) secure() {
	s.run("security init security --node n1=10.87.0.1 --node n2=10.87.0.2 --node n3=10.87.0.3")
	s.run("security init host --node rocketmq=" + hostIP)
	s.secureHost()
	s.startNameServers(9876)
	s.startBroker("broker-a", 10911)
	s.startApplications("-Dsecret=" + applicationSecret)
	s.createTopics("broker-a", "clicks", keptTopic)
	checkReturned := s.remember("clicks")
	if s.isVersion5() { // There, a broadcasting consumer also needs Get, to find the end of a queue.
		s.askMaster("broker-a", remoting.RequestAuthCreateACL, `{"subject":"User:application","policies":[`+
			`{"policyType":"Custom","entries":[`+
			`{"resource":"Topic:clicks","actions":["Pub","Sub","Get"],"decision":"Allow"}]}]}`,
			"subject", "User:application")
	}
	s.env = []string{"RAFTMQ_TLS_CA=security/ca.pem", "RAFTMQ_CREDENTIALS=security/tools.yml"}
	s.startNodes("--register-tls-ca", filepath.Join(s.work, "host/ca.pem"))
	s.startBasicLoad(4)
	s.awaitFlow()
	s.refused("topic move clicks --on "+ownBroker, "--host-tls-ca")
	s.refused("topic move clicks --host-tls-ca host/ca.pem --on "+ownBroker, "--host-credentials")
	s.follow("Access control and TLS")
	s.run("topic move clicks --on broker-a --host-tls-ca host/ca.pem --host-credentials conf/tools.yml")
	checkReturned()
}

// secureHost makes RocketMQ require TLS and users. RocketMQ 5 turns the accounts of the file into those of ACL 2.0.
func (s *site) secureHost() {
	h := &s.host
	h.admin = client.Credentials{AccessKey: "operator", SecretKey: "secret-of-the-operator"}
	s.write("conf/tools.yml", "accessKey: "+h.admin.AccessKey, "secretKey: "+h.admin.SecretKey)
	s.write("conf/plain_acl.yml", "accounts:",
		"- {accessKey: "+h.admin.AccessKey+", secretKey: "+h.admin.SecretKey+", admin: true}",
		"- {accessKey: application, secretKey: "+applicationSecret+", admin: false, defaultTopicPerm: PUB|SUB,",
		"   defaultGroupPerm: SUB}")
	s.must(os.Mkdir("conf/acl", 0o755))
	h.settings = []string{"aclEnable=true"}
	if s.isVersion5() {
		const auth = "org.apache.rocketmq.auth."
		h.settings = []string{"authenticationEnabled=true", "authorizationEnabled=true",
			"migrateAuthFromV1Enabled=true",
			"authenticationMetadataProvider=" + auth + "authentication.provider.LocalAuthenticationMetadataProvider",
			"authorizationMetadataProvider=" + auth + "authorization.provider.LocalAuthorizationMetadataProvider"}
	}
	h.jvmFlags = []string{"-Dtls.enable=true", "-Dtls.server.mode=enforcing", "-Dtls.test.mode.enable=false",
		"-Dtls.server.certPath=host/rocketmq/node.pem", "-Dtls.server.keyPath=host/rocketmq/node-key.pem"}
	var err error
	h.options.TLS, err = tlsconn.LoadDialer("host/ca.pem", "")
	s.must(err)
}

// fakes checks that RocketMQ behaves like the fakes of the quick tests.
func (s *site) fakes() {
	s.startNameServers(9876)
	s.startBroker("broker-a", 10911)
	version := remoting.Version4_9_4
	if s.isVersion5() {
		version = remoting.Version5_3_3
	}
	s.must(fakerocketmq.Check(s.ctx, s.host.nameServers[0], s.master("broker-a"), version))
}
