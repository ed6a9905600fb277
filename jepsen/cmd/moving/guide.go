package main

import (
	"bytes"
	"cmp"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

func (s *site) guide() {
	s.startNameServers(9876)
	s.startBroker("broker-a", 10911)
	s.startApplications()
	s.createTopics("broker-a", "clicks", "orders")
	s.startNodes()
	if s.isVersion5() {
		s.startProxy()
	}
	s.startGuideLoad("first", proxyAddress)
	s.awaitFlow()
	s.follow("1. Register RaftMQ")
	s.follow("2. Look before you move")
	s.follow("3. Try one topic")
	s.repointTooEarly()
	s.follow("Go back")
	one := s.follow("4. Move a topic")
	s.follow("Keep the order of keys")
	for i := range 100 {
		topic := fmt.Sprintf("shop-%02d", i)
		s.createTopics("broker-a", topic)
		if i%20 == 0 {
			s.beginAtFirstMessage("broker-a", topic+"-concurrent", topic)
			s.consume("concurrent", topic, "first")
			s.produce("plain", topic, 1)
		}
	}
	hundred := s.follow("Move many topics")
	log.Printf("one topic took %.0f s, and 100 topics took %.0f s", one.Seconds(), hundred.Seconds())
	s.expect(hundred <= 2*one, "100 topics take more than twice the time of one topic")
	s.switchOff()
}

func (s *site) startGuideLoad(instance, endpoints string) {
	s.consume("retrying", "clicks", instance)
	s.consume("orderly", "orders", instance)
	s.tell("produce", "plain", "clicks", 5, instance+"-producers")
	s.tell("produce", "keyed", "orders", 5, instance+"-producers")
	if s.isVersion5() {
		s.consume("grpc", "clicks", endpoints)
	}
}

// repointTooEarly gives consumers a gateway or the nodes while clicks is on both sides, and orders has not moved.
func (s *site) repointTooEarly() {
	stopGateway := s.spawn("gateway",
		exec.Command(s.raftmq, "gateway", "--listen", "127.0.0.1:19876", "--name-servers", s.ownAddresses()))
	for topic, servers := range map[string]string{"clicks": "127.0.0.1:19876", "orders": s.ownAddresses()} {
		s.tell("servers", servers)
		s.tell("consume", "concurrent", topic, "early", "early-"+topic)
		s.awaitOutput("cluster status", topic+" from "+hostIP)
		s.tell("stop", "early")
	}
	stopGateway()
	s.tell("servers", s.host.nameServers[0])
	if s.isVersion5() {
		err := s.tryTelling("consume", "grpc", "clicks", "early", s.ownAddresses())
		s.expect(err != nil, "a gRPC consumer has started that sees only half of its topic")
	}
}

// switchOff takes the last steps of the guide, and checks that messages arrive after each.
func (s *site) switchOff() {
	if s.isVersion5() {
		s.tell("stop", "clicks-grpc")
		s.consume("grpc", "clicks", s.ownAddresses())
		s.host.kill[proxyAddress]()
	}
	s.follow("5. Switch RocketMQ off")
	s.host.kill[s.master("broker-a")]()
	time.Sleep(35 * time.Second) // All clients get routes without that broker.
	s.settle()
	for _, clients := range []string{"producers", "clicks-retrying", "orders-orderly", "clicks-grpc"} {
		s.tell("stop", clients)
	}
	s.host.kill[s.host.nameServers[0]]()
	for _, n := range s.nodes.Nodes() {
		s.must(n.Stop(s.ctx))
		n.Flags = nil
	}
	s.must(s.nodes.StartAll())
	s.run("cluster wait")
	before := s.ledger.reached("orders")
	s.tell("servers", s.ownAddresses())
	s.startGuideLoad("repointed", s.ownAddresses())
	s.await(func() error {
		s.tell("flush")
		return unless(s.ledger.reached("orders") > before+keys, "repointed producers cannot send")
	})
}

var consoleBlock = regexp.MustCompile("(?s)```console\n(.*?)```")

// follow runs the commands under a heading of the guide, checks the output that it shows, and returns their time.
// replacements are pairs of an example value in the guide and its value in this run.
func (s *site) follow(heading string, replacements ...string) time.Duration {
	page, err := os.ReadFile(s.guidePath)
	s.must(err)
	conflict, err := os.ReadFile(filepath.Join(filepath.Dir(s.guidePath), "migration-name-conflict.md"))
	s.must(err)
	_, section, _ := strings.Cut(string(page)+string(conflict), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	section = strings.NewReplacer(replacements...).Replace(section)
	blocks := consoleBlock.FindAllStringSubmatch(section, -1)
	s.must(unless(len(blocks) > 0, "the guide has no commands under %q", heading))
	began, said := time.Now(), ""
	for _, block := range blocks {
		for line := range strings.Lines(block[1]) {
			if command, ok := strings.CutPrefix(strings.TrimSpace(line), "$ "); ok {
				said = s.shell(command)
				continue
			}
			s.expect(shows(said, line), "the guide shows %q under %q, which was not printed", line, heading)
		}
	}
	return time.Since(began)
}

func (s *site) shell(command string) string {
	program, arguments, _ := strings.Cut(command, " ")
	if program == "raftmq" {
		return s.run(arguments)
	}
	s.must(unless(program == "mqadmin", "the guide has an unknown command: %s", command))
	args := strings.Fields("org.apache.rocketmq.tools.command.MQAdminStartup " + arguments)
	var said []byte
	s.await(func() (err error) { // It gives a request 5 s, and its exit status is 0 after a timeout too.
		said, err = s.java("mqadmin", s.serverJars, args...).CombinedOutput()
		log.Printf("$ %s\n%s", command, said)
		return cmp.Or(err, unless(!bytes.Contains(said, []byte("Exception")), "mqadmin fails"))
	})
	return string(said)
}

var (
	figure = regexp.MustCompile(`\d+`)
	blanks = regexp.MustCompile(` +`)
)

// shows reports whether some output has a line of the guide. Figures and the widths of columns may differ, and "…"
// stands for any text.
func shows(output, line string) bool {
	pattern := figure.ReplaceAllString(regexp.QuoteMeta(strings.TrimSpace(line)), `\d+`)
	pattern = strings.ReplaceAll(blanks.ReplaceAllString(pattern, " +"), "…", ".*")
	return regexp.MustCompile(`(?m)^ *` + pattern + ` *$`).MatchString(output)
}
