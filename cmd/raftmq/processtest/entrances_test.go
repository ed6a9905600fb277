package processtest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"raftmq/cmd/raftmq/setting"
	"raftmq/fsm/settings"
	"raftmq/scripts/testkit"
	"raftmq/transport/adminclient"
	"raftmq/transport/client"
)

// entrance gives one setting of a topic or consumer group a value, and returns all that the user is told.
type entrance func(kind, name string, isNew bool, key, field, value string) (said string, accepted bool)

// entrances returns the flags, raftmq apply and the HTTP API. The console's forms use the HTTP API, and jepsen/console
// tests them.
func (s shell) entrances() map[string]entrance {
	try := func(stdin string, args ...string) (string, bool) {
		out, errOut, err := runPatiently(s.t, stdin, append(args, "--name-servers="+s.address)...)
		return fmt.Sprint(out, errOut, err), err == nil
	}
	return map[string]entrance{
		"flag": func(kind, name string, isNew bool, key, _, value string) (string, bool) {
			verb := "set"
			if isNew && kind == "topic" {
				verb = "create"
			}
			return try("", kind, verb, name, "--"+key+"="+value)
		},
		"apply": func(kind, name string, _ bool, key, _, value string) (string, bool) {
			entry := s.exportedEntry(kind, name)
			entry[key] = value
			if key == settings.ReadQueues || key == settings.WriteQueues {
				delete(entry, settings.Queues)
			}
			if topic, ofTopic, found := strings.Cut(value, "="); found {
				entry[key] = map[string]string{topic: ofTopic}
			}
			file, _ := json.Marshal(map[string]any{kind + "s": map[string]any{name: entry}})
			return try(string(file), "apply", "-")
		},
		"http": func(kind, name string, isNew bool, _, field, value string) (string, bool) {
			if isNew && kind == "topic" {
				return s.post("topics", map[string]any{"topic": name, field: value})
			}
			return s.post(kind+"s/"+name, map[string]any{field: value})
		},
	}
}

func (s shell) post(path string, body any) (said string, accepted bool) {
	host, port, _ := setting.SplitAddress(s.address)
	text, _ := json.Marshal(body)
	url := "http://" + net.JoinHostPort(host, strconv.Itoa(port+3)) + "/v1/" + path
	resp, err := http.Post(url, "application/json", bytes.NewReader(text))
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	var response any
	if err := json.NewDecoder(resp.Body).Decode(&response); err != nil || resp.StatusCode >= 500 {
		s.t.Fatalf("%s %s: %s %v %v", path, text, resp.Status, response, err)
	}
	return fmt.Sprint(response), resp.StatusCode == http.StatusOK
}

// exportedEntry returns the entry of a topic or consumer group in an export. It is empty if there is none.
func (s shell) exportedEntry(kind, name string) map[string]any {
	var all map[string]map[string]map[string]any
	if err := json.Unmarshal([]byte(s.run("", "export --json")), &all); err != nil {
		s.t.Fatal(err)
	}
	entry := map[string]any{}
	maps.Copy(entry, all[kind+"s"][name])
	return entry
}

// settingCase is a value with its text in an export, or with the reason for which it is refused.
type settingCase struct{ key, value, stored, refusal string }

func TestAllEntrancesTakeTheSameValues(t *testing.T) {
	testkit.TooSlowForRace(t)
	t.Parallel()
	s := newShell(t, "--bucket", t.TempDir())
	s.run("", "config set tiered-storage true")
	s.run("", "topic create orders")
	cluster := client.NewCluster([]string{s.address})
	defer cluster.Close()
	a := adminclient.New(cluster)
	checkEntrances(s, "topic", settings.OfTopics, a.ReadTopic, []settingCase{
		{key: "queues", value: "2_000", stored: "2000"},
		{key: "queues", value: "65536", refusal: "allowed: a whole number from 0 to 65535"},
		{key: "on", value: "elsewhere", refusal: `no broker group "elsewhere"`},
		{key: "perm", value: "4", stored: "r"},
		{key: "perm", value: "W", stored: "w"},
		{key: "order", value: "yes", stored: "true"},
		{key: "message-type", value: "priority", stored: "PRIORITY"},
		{key: "message-type", value: "unspecified", stored: "UNSPECIFIED"},
		{key: "message-type", value: "MIXED", refusal: `"MIXED": allowed are UNSPECIFIED`},
		{key: "retention", value: "90 minutes", stored: "1h30m"},
		{key: "retention", value: "off", stored: "off"},
		{key: "retention", value: "-1", stored: "off"},
		{key: "retention", value: "365d", stored: "365d"},
		{key: "keep-unread", value: "false", stored: "false"},
		{key: "dedup-window", value: "0", stored: "off"},
		{key: "dedup-window", value: "2h", refusal: `"2h": allowed: 1s to 1h, or off`},
		{key: "standby", value: "auto", stored: "auto"},
	})
	checkEntrances(s, "group", settings.OfGroups, a.ReadGroup, []settingCase{
		{key: "retry-max-times", value: "0", stored: "0"},
		{key: "retry-delays", value: "default", stored: "default"},
		{key: "retry-delays", value: "1s,13h", refusal: "from 0s to 12h"},
		{key: "orderly", value: "auto", stored: "auto"},
		{key: "priority-factor", value: "default", stored: "default"},
		{key: "priority-factor", value: "101", refusal: "from 0 to 100"},
		{key: "modes", value: "missing=pop", refusal: "topic missing"},
	})

	s.run("", "config set tiered-storage false --yes")
	for way, give := range s.entrances() {
		for _, c := range []settingCase{
			{key: "retention", value: "7d", refusal: `"7d": all topics share one log, so no retention can be above`},
			{key: "keep-unread", value: "true", refusal: "unread messages can outlive the log only in a bucket"},
		} {
			said, accepted := give("topic", "orders", false, c.key, settings.OfTopics.ByKey(c.key).JSON, c.value)
			if accepted || !strings.Contains(said, c.refusal) {
				t.Errorf("%s %+v: %s", way, c, said)
			}
		}
	}

	// These are the spellings that only the HTTP API has.
	s.post("topics/orders",
		map[string]any{"retention": "12", "perm": 4, "dedupWindow": "", "order": nil, "on": []string{}})
	if got := fmt.Sprint(s.exportedEntry("topic", "orders")); got != "map[perm:r queues:8 retention:12h]" {
		t.Errorf("the topic is %s", got)
	}
}

// checkEntrances gives each setting its example at creation, and then the values of its cases as changes.
func checkEntrances[T any](
	s shell, kind string, table settings.Table[T], read func(context.Context, string) (T, error), cases []settingCase,
) {
	for way, give := range s.entrances() {
		for _, row := range table {
			name := way + "-" + row.Key
			example := settingCase{key: row.Key, value: row.Example, stored: row.Example}
			if row.Key == settings.On { // The cluster has only one broker group.
				example.stored = ""
			}
			nonsense := settingCase{key: row.Key, value: "?", refusal: "allowed: "}
			want := ""
			for i, c := range append([]settingCase{example, nonsense}, cases...) {
				if c.key != row.Key {
					continue
				}
				said, accepted := give(kind, name, i == 0, row.Key, row.JSON, c.value)
				if accepted {
					want = c.stored
				}
				is, err := read(s.t.Context(), name)
				if err != nil || accepted != (c.refusal == "") || !strings.Contains(said, c.refusal) ||
					row.Get(&is) != want || i == 0 && !strings.Contains(said, row.Note) {
					s.t.Errorf("%s %+v: the value is %q (%v) after: %s", way, c, row.Get(&is), err, said)
				}
			}
		}
	}
}

func TestAllEntrancesGiveTheSameWarnings(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for topic := range s.entrances() {
		s.run("", "topic create --queues 2 --message-type fifo "+topic)
		s.run("a\nb\n", "produce --topic "+topic)
	}
	for topic, give := range s.entrances() {
		testkit.Eventually(t, "the messages are a second old", func() bool {
			said, _ := s.post("topics/"+topic, map[string]any{"retention": "1s", "dryRun": true})
			return strings.Contains(said, "would lose 2")
		})
		for _, c := range []struct {
			key, value, says string
			accepted         bool
		}{
			{"queues", "1", `"1": its queues 1 to 1 on raftmq-a hold 1 messages, which can no longer be read`, false},
			{"queues", "3", "In topic " + topic + " keys move to other queues", true},
			{"retention", "1s", "topic " + topic + " would lose 2 messages at once", true},
		} {
			said, accepted := give("topic", topic, false, c.key, c.key, c.value)
			if accepted != c.accepted || !strings.Contains(said, c.says) {
				t.Errorf("%s %+v: %s", topic, c, said)
			}
		}
	}
}

func TestAChangeKeepsWhatAnotherHasChangedMeanwhile(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.run("", "topic create t --standby=false")
	cluster := client.NewCluster([]string{s.address})
	defer cluster.Close()
	change := adminclient.TopicChange{Topic: "t", Values: settings.Values{settings.Retention: "1h"}}
	plan, err := adminclient.New(cluster).PlanTopic(t.Context(), change)
	if err != nil {
		t.Fatal(err)
	}
	s.run("", "topic set t --dedup-window 1m")
	err = plan.Apply(t.Context())
	got := fmt.Sprint(s.exportedEntry("topic", "t"))
	if err != nil || got != "map[dedup-window:1m queues:8 retention:1h standby:false]" {
		t.Errorf("the topic is %s: %v", got, err)
	}
}

func TestRiskyValuesNeedAConfirmationOrAFile(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	for _, c := range []struct{ kind, key, field, value string }{
		{"topic", "queues", "queues", "0"},
		{"topic", "perm", "perm", "NONE"},
		{"group", "retry-max-times", "retryMaxTimes", "-1"},
	} {
		for name, enter := range s.entrances() {
			said, accepted := enter(c.kind, name+c.field, true, c.key, c.field, c.value)
			if accepted != (name == "apply") {
				t.Errorf("%s %s by %s: accepted is %t: %s", c.key, c.value, name, accepted, said)
			}
		}
	}
	s.run("", "topic create stopped --perm none --yes", "8 queues, -")
	s.refused("", "group set g --retry-delays=", "--retry-delays")
}

func TestSettingsChangeWhileTheLeaderMoves(t *testing.T) {
	t.Parallel()
	c := startTrio(t, [3]string{t.TempDir(), t.TempDir(), t.TempDir()}, anyDisk...)
	c.healthy()
	cluster := client.NewCluster([]string{c.addr(0), c.addr(1), c.addr(2)})
	defer cluster.Close()
	a := adminclient.New(cluster)
	var writers sync.WaitGroup
	var done atomic.Bool
	defer writers.Wait()
	defer done.Store(true)
	for writer := range 4 {
		writers.Go(func() {
			for i := 0; !done.Load(); i++ {
				values := settings.Values{"retry-max-times": strconv.Itoa(i)}
				if _, _, err := a.SetGroup(t.Context(), fmt.Sprint("g", writer), values); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for range 6 {
		mustRunRaftmq(t, "", "cluster", "transfer", c.nameServers())
	}
}
