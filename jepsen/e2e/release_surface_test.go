package e2e

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
)

// A surface is what programs can rely on, as a set of facts such as "topic list --json: [].topic is a string".
type surface map[string]bool

func (s surface) add(format string, args ...any) { s[fmt.Sprintf(format, args...)] = true }

// excused matches what may be missing. Every release leaves out clockAheadMillis and a peer's lastContactMillis while
// they are 0, so TestOpenAPIIsCurrent guards those fields. The column of sizes that 0.1 called BODY is BODY SIZE since
// 0.2.
var excused = regexp.MustCompile(`\.clockAheadMillis is |(peers --json: |\.peers)\[\]\.lastContactMillis is |` +
	`^store dump .*: column 10 is BODY$`)

// lostIn returns the facts that another surface lacks.
func (s surface) lostIn(other surface) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s)), func(fact string) bool {
		return other[fact] || excused.MatchString(fact)
	})
}

func (s surface) keptIn(t *testing.T, other surface, what string) {
	t.Helper()
	t.Logf("%s: %d facts", what, len(s))
	for _, fact := range s.lostIn(other) {
		t.Errorf("%s: no longer true: %s", what, fact)
	}
}

// TestReleasesKeepTheirSurface: the flags, exit codes, JSON, columns, HTTP paths and metrics of each release are there
// after the upgrade, and the release's own commands work with the upgraded cluster.
func TestReleasesKeepTheirSurface(t *testing.T) {
	eachRelease(t, func(r *released) {
		t, this := r.t, serverBin(r.t)
		offered := r.offered(r.old, "")
		for command, flags := range offered {
			r.wantFlags(this, command, flags)
			if !slices.ContainsFunc(append(lines(commandLines), lines(untriedCommands)...), func(line string) bool {
				return strings.HasPrefix(strings.TrimPrefix(line, "! ")+" ", command+" ")
			}) {
				t.Errorf("no line tries %q", command)
			}
		}
		r.store("released")
		commands, pages := r.commands(r.old, offered, "a"), r.pages("a")
		r.cluster("down")
		r.bin = this
		r.cluster("up")
		r.settle()
		// An earlier raftmq takes no backup of a level that it does not know, so its commands come first.
		commands.keptIn(t, r.commands(r.old, offered, "c"), "the earlier release's commands")
		r.tool("cluster", "upgrade")
		commands.keptIn(t, r.commands(this, offered, "b"), "this release's commands")
		upgraded := r.pages("b")
		// memberlist reports some of its metrics only every 30 s.
		for began := time.Now(); len(pages.lostIn(upgraded)) > 0 && time.Since(began) < time.Minute; {
			time.Sleep(time.Second)
			r.scrape(upgraded)
		}
		pages.keptIn(t, upgraded, "HTTP")
	})
}

func lines(text string) []string { return strings.Split(strings.TrimSpace(text), "\n") }

var (
	helpFlag    = regexp.MustCompile(`(?m)^(?:  (-\w), |  |      )(--[\w-]+)`)
	helpCommand = regexp.MustCompile(`(?m)^  ([a-z-]+) +[A-Z]`)
)

// offered returns the flags of each command below one, as its help lists them.
func (r *released) offered(bin, command string) map[string][]string {
	help := r.administer(bin, command+" --help")
	all := map[string][]string{}
	if _, usage, _ := strings.Cut(help, "Usage:"); strings.Contains(usage, "[command]") {
		for _, m := range helpCommand.FindAllStringSubmatch(usage, -1) {
			if m[1] != "help" && m[1] != "completion" && m[1] != "raftmq" {
				maps.Copy(all, r.offered(bin, strings.TrimSpace(command+" "+m[1])))
			}
		}
		return all
	}
	for _, m := range helpFlag.FindAllStringSubmatch(help, -1) {
		all[command] = append(all[command], strings.Fields(m[1]+" "+m[2])...)
	}
	return all
}

// wantFlags wants a command to have the flags. One that its help does not list must still be taken.
func (r *released) wantFlags(bin, command string, flags []string) {
	listed := r.offered(bin, command)[command]
	for _, flag := range flags {
		if slices.Contains(listed, flag) {
			continue
		}
		if out, err := r.line(bin, command+" "+flag+"=false --help").CombinedOutput(); err != nil {
			r.t.Errorf("%s %s: %s", command, flag, out)
		}
	}
}

// commandLines are a script's lines. NEW is a name for this run, DIR a folder for it, and the other capitals are in
// commands. A release runs the lines whose flags it has. Those that begin with "!" fail: "store compare" does so
// because a topic of the backup was deleted since.
const commandLines = `
version
cluster status
cluster status --only
cluster leader
cluster leader --all
cluster peers
cluster wait
cluster verify
cluster snapshot
cluster scrub
cluster upgrade --check
topic create NEW-gone
produce --topic NEW-gone
cluster backup DIR/backup
topic delete NEW-gone
cluster restore DIR/backup --check
cluster restore DIR/backup --data-dir DIR/data --node-id n1 --raft-advertise 127.0.0.1:1 SIZES
cluster recover --data-dir DIR/data --yes
store stat DIR/data
store verify DIR/data
store dump DIR/data --limit 3
store export-config DIR/data --out DIR/config
! store compare DIR/data --broker LEADER
server --check --node-id n1 --data-dir DIR/empty --bootstrap-expect 1 --advertise-host 127.0.0.1
node drain --detach --name-servers FOLLOWER
node drain --cancel --name-servers FOLLOWER
bucket check DIR/bucket
! cluster retire none
! cluster remove n7
! cluster add n7 --promote
! cluster transfer --to n7
topic create NEW --queues 2 --order
topic set NEW --queues 3
produce --topic NEW --key k --tag red --property a=b
produce --topic NEW --delay 24h
consume --topic NEW --group NEW --from first --max 1
tail NEW --max 1 --last 1
topic describe NEW
topic describe plain-released
topic list
topic list --all
! topic describe none
group set NEW --retry-max-times 3
group set NEW --orderly=false
group mode NEW pop --topic NEW
group list
group describe NEW
group describe retried-released
group reset NEW --topic NEW --to first --dry-run
group reset NEW --topic NEW --to first
! group describe none
message find --topic NEW --key k
message get ID
message trace ID
dlq list
dlq show retried-released
dlq export retried-released
dlq resend retried-released --dry-run
dlq discard retried-released --all --dry-run
group in-flight popped-released
! group release NEW --client none
! group dead-letter NEW --id ID
transaction list
! transaction check --topic NEW ID
! transaction commit --topic NEW ID
! transaction rollback --topic NEW ID
quota set NEW --max-stored 1GiB
quota list
quota delete NEW
topic restore plain-released DIR/backup --into NEW-copy --dry-run
topic purge NEW
timer list --handles
timer recall --topic timer-released HANDLE
group delete NEW --force
topic delete NEW
apply DIR/apply.yaml
export
bench --topic NEW --create --duration 1s --warmup 0s --rate 100
user create NEW
user set NEW --new-secret
user list
acl set NEW --topic NEW --allow pub
acl list
acl delete NEW --all
user delete NEW
acl import ../../cmd/raftmq/processtest/testdata/plain_acl.yml
config set file-reserved-time 90h
config get --all
config unset file-reserved-time
config convert DIR/broker.conf
context add NEW --name-servers LEADER
context use NEW
context list
context show NEW
context remove NEW
security init DIR/keys --node n1=127.0.0.1
security add-node DIR/keys --node n2=127.0.0.1
security add-client DIR/keys app
security renew DIR/keys
security mode
security keys list
debug bundle --output DIR/bundle.tgz --cpu-profile 0s
`

// untriedCommands would change the cluster's members or keys, need RocketMQ or its store, or never end. Only their
// flags are compared.
const untriedCommands = `
cluster first-start
cluster import
gateway
node advertise
node leave
security keys add
security keys remove
security keys rotate
security keys use
topic move
`

// commands runs the lines that a release offers, once for their text and once with --json.
func (r *released) commands(bin string, offered map[string][]string, run string) surface {
	facts := surface{}
	for _, format := range []string{"", "--json"} {
		dir := r.t.TempDir()
		for name, text := range map[string]string{
			"broker.conf": "brokerName=b\n",
			"apply.yaml":  "topics:\n  applied-" + run + format + ": {queues: 2}\n",
		} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				r.t.Fatal(err)
			}
		}
		fill := r.placeholders(run+format, dir)
		for _, line := range lines(commandLines) {
			line, fails := strings.CutPrefix(line, "! ")
			flags := offeredFlags(offered, line)
			if flags == nil {
				continue
			}
			if slices.Contains(flags, format) {
				line += " " + format
			}
			cmd := r.line(bin, fill.Replace(line))
			var stderr bytes.Buffer
			cmd.Stdin, cmd.Stderr = strings.NewReader("body\n"), &stderr
			out, err := cmd.Output()
			if (err != nil) != fails {
				r.t.Errorf("%s %s: %v\n%s%s", filepath.Base(bin), line, err, out, &stderr)
			}
			facts.add("%s: exit status %d", line, cmd.ProcessState.ExitCode())
			if !facts.addJSON(line, out) {
				facts.addColumns(line, string(out), r.level >= releaseLevels[thirdRelease])
			}
		}
	}
	return facts
}

func (r *released) placeholders(run, dir string) *strings.Replacer {
	leader := r.leaderNode()
	r.connect(leader.Addrs.Client)
	handle := ""
	if r.level >= releaseLevels[thirdRelease] {
		r.send("timer-released", "m", "TIMER_DELAY_SEC", "90000", "UNIQ_KEY", fmt.Sprintf("%X", run))
		waiting := r.timers("--topic", "timer-released").Messages
		handle = waiting[len(waiting)-1].RecallHandle
	}
	id := r.send("half-released", "m", "KEYS", "k", "TAGS", "red", "UNIQ_KEY", "D1").GetString("msgId")
	return strings.NewReplacer("NEW", "new-"+run, "DIR", dir, "SIZES", strings.Join(r.flags, " "), "HANDLE", handle,
		"LEADER", leader.Addrs.Client, "FOLLOWER", r.node(leader.Index%3+1).Addrs.Client, "ID", id)
}

// offeredFlags are all flags of a line's command, or nil if the release lacks the command or one of the line's flags.
func offeredFlags(offered map[string][]string, line string) []string {
	for command, flags := range offered {
		unknown := func(word string) bool {
			name, _, _ := strings.Cut(word, "=")
			return strings.HasPrefix(name, "--") && !slices.Contains(flags, name)
		}
		if strings.HasPrefix(line+" ", command+" ") && !slices.ContainsFunc(strings.Fields(line), unknown) {
			return flags
		}
	}
	return nil
}

// addJSON adds the type of each field in a series of JSON values, and reports whether there was one.
func (s surface) addJSON(source string, text []byte) (found bool) {
	var walk func(path string, value any)
	walk = func(path string, value any) {
		switch v := value.(type) {
		case nil:
			return
		case []any:
			for _, element := range v {
				walk(path+"[]", element)
			}
		case map[string]any:
			for key, field := range v {
				if _, err := strconv.Atoi(key); err == nil {
					key = "N" // Which broker ids are there depends on the leader.
				}
				walk(path+"."+key, field)
			}
		}
		s.add("%s: %s is %T", source, path, value)
	}
	for values := json.NewDecoder(bytes.NewReader(text)); ; found = true {
		var value any
		if values.Decode(&value) != nil {
			return found
		}
		walk("", value)
	}
}

var (
	tableHead = regexp.MustCompile(`(?m)^ *[A-Z][A-Z/ ]*  [A-Z/ ]+$`)
	columnGap = regexp.MustCompile(`  +`)
)

// addColumns adds the place of each column of the tables in a text. Releases before 0.3 had fewer columns than it, so
// only its scripts can count from the end.
func (s surface) addColumns(source, text string, last bool) {
	for _, head := range tableHead.FindAllString(text, -1) {
		columns := columnGap.Split(strings.TrimSpace(head), -1)
		for i, name := range columns {
			s.add("%s: column %d is %s", source, i+1, name)
		}
		if last {
			s.add("%s: the last column is %s", source, columns[len(columns)-1])
		}
	}
}

// pageLines are requests to the leader's HTTP port, with their bodies. A release has those that it answers with 2xx.
const pageLines = `
GET /health/live
GET /health/ready
GET /health/leader
GET /debug/pprof/
GET /ui/
GET /v1/status
GET /v1/session
GET /v1/allowed?topic=plain-released&group=plain-released
GET /v1/cluster
GET /v1/history?span=hour
POST /v1/topics {"topic":"NEW","queues":1}
POST /v1/topics/NEW {"writeQueues":2,"readQueues":2,"dedupWindow":"2m"}
POST /v1/messages {"topic":"NEW","body":"b","tag":"red","properties":{"a":"b"}}
GET /v1/topics?limit=2
GET /v1/topics/plain-released
GET /v1/topics/plain-released/newest
POST /v1/groups/NEW {"retryMaxTimes":3}
GET /v1/groups
GET /v1/groups/retried-released
GET /v1/groups/retried-released/reset?topic=retried-released&to=first
POST /v1/groups/retried-released/reset {"topic":"retried-released","queues":[{"broker":"raftmq-a","queue":0,"to":1}]}
GET /v1/messages?topic=plain-released
GET /v1/messages?topic=plain-released&key=k1
GET /v1/messages/ID
GET /v1/messages/ID/body
GET /v1/messages/ID/trace
GET /v1/dead-letters
GET /v1/dead-letters/retried-released
POST /v1/dead-letters/NEW/resend {"limit":1}
GET /v1/timers
POST /v1/timers/recall {"topic":"timer-released","recallHandle":"HANDLE"}
GET /v1/producers
GET /v1/consumers
POST /v1/users {"name":"NEW"}
POST /v1/users/NEW {"newSecret":true}
POST /v1/users/NEW/permissions {"resource":"Topic:NEW","decision":"allow","actions":["pub"]}
GET /v1/users
GET /v1/users/NEW
POST /v1/users/NEW/permissions/delete {"resource":"Topic:NEW"}
POST /v1/users/NEW/delete {}
POST /v1/groups/NEW/delete {}
POST /v1/topics/NEW/delete {}
GET /metrics
POST /v1/cluster/transfer {}
`

// fourthReleasePages are more requests, which releases from 0.4 on have.
const fourthReleasePages = `
GET /v1/broker-groups
GET /v1/groups/popped-released/in-flight
GET /v1/dead-letters/retried-released/export
GET /v1/transactions
GET /v1/quotas
POST /v1/topics/plain-released {"retention":"48"}
POST /v1/topics/plain-released {"retention":"0"}
`

// fifthReleasePages are more requests, which releases from 0.5 on have.
const fifthReleasePages = `
GET /v1/topic-settings
GET /v1/group-settings
`

// pages asks for all pages while a consumer is connected.
func (r *released) pages(run string) surface {
	facts, leader := surface{}, r.leaderNode().Index
	fill := r.placeholders("page-"+run, "")
	r.kept = nil // The commands have changed that data.
	r.store("page-" + run)
	r.tool("topic", "create", fill.Replace("%DLQ%NEW"), "--queues", "1")
	for range 2 {
		r.send(fill.Replace("%DLQ%NEW"), "dead", "RETRY_TOPIC", "plain-released")
	}
	name := "plain-page-" + run
	var box inbox
	_, stop := startPush(r.t, primitive.NewPassthroughResolver(r.addrs()), name, pushInstance(name), name,
		consumer.MessageSelector{}, box.add)
	defer stop()
	eventually(r.t, time.Minute, "a delivery", func() bool { return len(box.bodies()) > 0 })
	web := r.browser()
	requests := lines(pageLines)
	if r.level >= releaseLevels[fourthRelease] {
		// A reset reports redeliveries only if it moves the consumer group back.
		r.tool("group", "reset", "retried-released", "--topic", "retried-released", "--to", "last")
		requests = append(lines(fourthReleasePages), requests...)
	}
	if r.level >= releaseLevels[fifthRelease] {
		requests = append(lines(fifthReleasePages), requests...)
	}
	for _, line := range requests {
		resp, body := web(leader, fill.Replace(line))
		if resp.StatusCode >= 300 {
			if r.level >= releaseLevels[thirdRelease] {
				r.t.Errorf("%s: %s %s", line, resp.Status, body)
			}
			continue
		}
		facts.add("%s: %s, %s", line, resp.Status, resp.Header.Get("Content-Type"))
		if !facts.addJSON(line, body) && line == "GET /metrics" {
			r.scrape(facts)
		}
	}
	return facts
}

// scrape adds the metrics of the leader and of both followers.
func (r *released) scrape(facts surface) {
	web, leader := r.browser(), r.leaderNode().Index
	// Raft creates some metrics with a node's first request of an election, and an election needs only one follower.
	sources := map[int]string{1: "a follower", 2: "a follower", 3: "a follower"}
	sources[leader] = "the leader"
	for node, source := range sources {
		_, body := web(node, "GET /metrics")
		facts.addMetrics(source, string(body))
	}
}

// browser returns what sends a line of pageLines to a node, as the administrator if the release lets users sign in.
func (r *released) browser() func(node int, line string) (*http.Response, []byte) {
	scheme, token, roots := "http", "", x509.NewCertPool()
	if ca, err := os.ReadFile(r.security("ca.pem")); err == nil && roots.AppendCertsFromPEM(ca) {
		scheme = "https"
	}
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	r.t.Cleanup(web.CloseIdleConnections)
	send := func(node int, line string) (*http.Response, []byte) {
		words := append(strings.Fields(line), "")
		url := scheme + "://127.0.0.1:" + strconv.Itoa(r.port+10*(node-1)+3) + words[1]
		req, err := http.NewRequestWithContext(r.t.Context(), words[0], url, strings.NewReader(words[2]))
		if err != nil {
			r.t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		if token != "" && strings.HasPrefix(words[1], "/v1/users") {
			req.Header.Set("Authorization", "Bearer "+token)
		}
		resp, err := web.Do(req)
		if err != nil {
			r.t.Fatal(err)
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			r.t.Fatal(err)
		}
		return resp, body
	}
	if r.level >= releaseLevels[thirdRelease] {
		user, _ := os.ReadFile(r.security("tools.yml"))
		keys := regexp.MustCompile(`accessKey: "?([^"\s]+)"?\s+secretKey: "?([^"\s]+)`).FindSubmatch(user)
		_, body := send(r.leaderNode().Index, fmt.Sprintf(`POST /v1/session {"user":%q,"secret":%q}`, keys[1], keys[2]))
		var session struct{ Token string }
		r.unmarshal(body, &session)
		token = session.Token
	}
	return send
}

var (
	metricType   = regexp.MustCompile(`(?m)^# TYPE (\S+) (\S+)`)
	metricSample = regexp.MustCompile(`(?m)^(\w+)(\{.*\})? \S+$`)
	labelValue   = regexp.MustCompile(`(\w+)="(?:[^"\\]|\\.)*"`)
)

// addMetrics adds the type of each metric, the names of its labels, and the bounds of its buckets.
func (s surface) addMetrics(source, text string) {
	for _, m := range metricType.FindAllStringSubmatch(text, -1) {
		s.add("%s has the %s %s", source, m[2], m[1])
	}
	for _, m := range metricSample.FindAllStringSubmatch(text, -1) {
		var labels []string
		for _, label := range labelValue.FindAllStringSubmatch(m[2], -1) {
			labels = append(labels, cmp.Or(map[string]string{"le": label[0]}[label[1]], label[1]))
		}
		slices.Sort(labels)
		s.add("%s has %s%v", source, m[1], labels)
	}
}
