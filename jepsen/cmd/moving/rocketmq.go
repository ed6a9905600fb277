package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/transport/client"
	"raftmq/transport/remoting"
	"raftmq/transport/signature"
)

const (
	// hostIP is this program's address in the first network of cluster.NewNamespaces.
	hostIP       = "10.87.0.254"
	proxyAddress = hostIP + ":8081"
	ownBroker    = "raftmq-a"
)

// host is the RocketMQ of a site.
type host struct {
	nameServers []string
	// kill ends a server by its address.
	kill map[string]func()
	// These are set before the servers start.
	jvmFlags, settings []string
	options            client.Options
	admin              client.Credentials
	hasReplicas        bool
}

func (s *site) java(home, classPath string, args ...string) *exec.Cmd {
	flags := []string{"-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Xms128m", "-Xmx512m",
		"-XX:MaxDirectMemorySize=2g", "-Duser.home=" + filepath.Join(s.work, home), "-cp", classPath,
		"-Dcom.rocketmq.remoting.client.worker.size=1", "-Dcom.rocketmq.remoting.client.connect.timeout=30000"}
	for _, name := range []string{"java.nio", "java.lang", "sun.nio.ch", "jdk.internal.ref", "sun.security.x509"} {
		flags = append(flags, "--add-opens=java.base/"+name+"=ALL-UNNAMED")
	}
	cmd := exec.Command("java", slices.Concat(flags, s.host.jvmFlags, args)...)
	cmd.Env = append(os.Environ(), "ROCKETMQ_HOME="+s.work, "NAMESRV_ADDR="+strings.Join(s.host.nameServers, ";"))
	return cmd
}

// spawn starts a process whose errors go to NAME.log, and returns what kills it.
func (s *site) spawn(name string, cmd *exec.Cmd) (kill func()) {
	output, err := os.Create(name + ".log")
	s.must(err)
	defer output.Close()
	cmd.Stderr = output
	if cmd.Stdout == nil {
		cmd.Stdout = output
	}
	s.must(cmd.Start())
	kill = sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // It may have ended.
		_ = cmd.Wait()
	})
	s.atEnd(kill)
	return kill
}

func (s *site) write(path string, lines ...string) {
	s.must(os.MkdirAll(filepath.Dir(path), 0o755))
	s.must(os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
}

func addressAt(port int) string { return fmt.Sprint(hostIP, ":", port) }

func (s *site) startServer(class, flag string, port int, settings ...string) {
	name := fmt.Sprint(strings.Split(class, ".")[0], "-", port)
	s.write(name+".conf", settings...)
	cmd := s.java(name, s.serverJars, "org.apache.rocketmq."+class, flag, filepath.Join(s.work, name+".conf"))
	s.host.kill[addressAt(port)] = s.spawn(name, cmd)
}

func (s *site) startNameServer(port int) {
	s.startServer("namesrv.NamesrvStartup", "-c", port, fmt.Sprint("listenPort=", port), "orderMessageEnable=true")
}

func (s *site) startNameServers(ports ...int) {
	s.host.kill = map[string]func(){}
	for _, name := range []string{"namesrv", "broker", "tools"} { // RocketMQ 4 needs these files.
		s.write("conf/logback_"+name+".xml", `<configuration><root level="OFF"/></configuration>`)
	}
	for _, port := range ports {
		s.host.nameServers = append(s.host.nameServers, addressAt(port))
		s.startNameServer(port)
	}
}

// startBroker starts a broker that is patient on a busy machine, has small files, and checks transactions often.
func (s *site) startBroker(name string, port int, settings ...string) {
	common := []string{"brokerName=" + name, fmt.Sprint("listenPort=", port), "brokerIP1=" + hostIP,
		"brokerIP2=" + hostIP, "mappedFileSizeCommitLog=67108864", "maxHashSlotNum=50000", "maxIndexNum=2000000",
		"brokerFastFailureEnable=false", "osPageCacheBusyTimeOutMills=60000", "transactionCheckInterval=5000",
		"diskMaxUsedSpaceRatio=95", "cleanFileForciblyEnable=false", "reviveQueueNum=1",
		"timerFlushIntervalMs=120000"} // Flushing the timer wheel takes most of an idle broker's processor time.
	s.startServer("broker.BrokerStartup", "-c", port, slices.Concat(common, s.host.settings, settings)...)
}

// startProxy tries several times, because the proxy ends if the broker's first response takes 3 s.
func (s *site) startProxy() {
	s.await(func() error {
		s.startServer("proxy.ProxyStartup", "-pc", 8081, `{"proxyMode": "CLUSTER", "enablePrintJstack": false,`,
			`"rocketMQClusterName": "DefaultCluster", "localServeAddr": "`+hostIP+`"}`)
		var said string
		s.await(func() error {
			out, _ := os.ReadFile("proxy-8081.log") // A missing file says nothing.
			said = string(out)
			return unless(strings.Contains(said, "successfully") || strings.Contains(said, "Exception"), "no proxy")
		})
		return unless(strings.Contains(said, "successfully"), "the proxy does not start: %s", said)
	})
}

// ask sends a request to a server of RocketMQ.
func (s *site) ask(address string, code int32, body string, fields ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(client.With(s.ctx, s.host.options), 30*time.Second)
	defer cancel()
	conn, err := client.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	cmd := remoting.NewRequest(code, []byte(body), fields...)
	if user := s.host.admin; user.AccessKey != "" {
		signature.SignForRocketMQ(cmd, user.AccessKey, user.SecretKey)
	}
	resp, err := conn.Invoke(ctx, cmd)
	if err != nil {
		return nil, err
	}
	return resp.Body, unless(resp.Code == 0, "%s responds to request %d: %s", address, code, resp.Remark)
}

// route is empty if the name server has none.
func (s *site) route(nameServer, topic string) *remoting.TopicRouteData {
	var route remoting.TopicRouteData
	if body, err := s.ask(nameServer, remoting.RequestGetRouteInfoByTopic, "", "topic", topic); err == nil {
		s.must(route.Decode(body))
	}
	return &route
}

// master waits until all name servers have the same master of a broker.
func (s *site) master(broker string) string {
	var masters []string
	s.await(func() error {
		masters = nil
		for _, nameServer := range s.host.nameServers {
			address, _ := s.route(nameServer, broker).Leader(broker)
			masters = slices.Compact(append(masters, address))
		}
		return unless(len(masters) == 1 && masters[0] != "", "the masters of %s are %q", broker, masters)
	})
	return masters[0]
}

func (s *site) askMaster(broker string, code int32, body string, fields ...string) (response []byte) {
	s.await(func() (err error) {
		response, err = s.ask(s.master(broker), code, body, fields...)
		if err != nil {
			log.Print(err)
		}
		return err
	})
	return response
}

// topicTypes has the types that RocketMQ 5 gives some topics. All other topics are of type NORMAL.
var topicTypes = map[string]string{"orders": "FIFO", "reminders": "DELAY", "payments": "TRANSACTION"}

func (s *site) createTopics(broker string, topics ...string) {
	for _, topic := range topics {
		attributes := "+message.type=" + cmp.Or(topicTypes[topic], "NORMAL")
		if s.host.hasReplicas { // The replicas of 5.3.3 fail to copy a topic with attributes.
			attributes = ""
		}
		s.askMaster(broker, remoting.RequestUpdateAndCreateTopic, "", "topic", topic, "defaultTopic", "TBW102",
			"readQueueNums", "4", "writeQueueNums", "4", "perm", "6", "topicFilterType", "SINGLE_TAG", "order", "false",
			"attributes", attributes)
	}
}

// beginAtFirstMessage is for a consumer group that starts after awaitFlow. Without offsets, RocketMQ may let it skip
// the messages of its first seconds.
func (s *site) beginAtFirstMessage(broker, group, topic string) {
	s.askMaster(broker, remoting.RequestUpdateAndCreateSubscriptionGroup, `{"groupName":"`+group+`"}`)
	for id := range 4 {
		s.askMaster(broker, remoting.RequestUpdateConsumerOffset, "", "consumerGroup", group, "topic", topic,
			"queueId", fmt.Sprint(id), "commitOffset", "0")
	}
}

// describe returns all that RocketMQ has about some topics of broker-a. It leaves out the hidden shares of RaftMQ.
func (s *site) describe(topics ...string) string {
	var table remoting.TopicConfigSerializeWrapper
	s.must(table.Decode(s.askMaster("broker-a", remoting.RequestGetAllTopicConfig, "")))
	var lines []string
	for _, topic := range topics {
		lines = append(lines, fmt.Sprint(table.TopicConfigTable[topic]))
		for _, nameServer := range s.host.nameServers {
			for _, q := range s.route(nameServer, topic).QueueDatas {
				if q.BrokerName != ownBroker || q.Perm != 0 {
					lines = append(lines, fmt.Sprint(topic, " ", nameServer, q))
				}
			}
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// remember returns a check that some topics, and those that no move may touch, are on RocketMQ as they are now.
func (s *site) remember(topics ...string) (check func()) {
	topics = append(topics, keptTopic, "TBW102", "DefaultCluster", "SELF_TEST_TOPIC", "RMQ_SYS_TRACE_TOPIC")
	before := s.describe(topics...)
	return func() {
		now := s.describe(topics...)
		s.expect(now == before, "RocketMQ had\n%s\nand now has\n%s", before, now)
		_, spread := s.route(s.host.nameServers[0], "%RETRY%"+keptTopic+"-retrying").Leader(ownBroker)
		s.expect(!spread, "RaftMQ has registered the retry topic of a consumer group that has not moved")
	}
}
