package settings

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the tables of docs/reference/topic-settings.md")

func TestEveryFieldHasACompleteRow(t *testing.T) {
	checkRows(t, OfTopics, NewTopic("t"), "TopicName")
	checkRows(t, OfGroups, NewGroup("g"), "GroupName")
}

func checkRows[T any](t *testing.T, table Table[T], defaults T, nameField string) {
	all := defaults
	for _, s := range table {
		if slices.Contains([]string{s.Key, s.JSON, s.Label, s.Help, s.Allowed, string(s.Type)}, "") ||
			table.ByKey(s.Key) != s || table.ByJSON(s.JSON) != s {
			t.Errorf("the row of %s lacks a text, or has the name of another row", s.Key)
		}
		if err := s.Set(&all, s.Example); err != nil || s.Get(&all) != s.Example || s.Get(&defaults) == s.Example {
			t.Errorf("the example of %s is the default, or is read as %q: %v", s.Key, s.Get(&all), err)
		}
		var stored T
		table.ReadAttributes(&stored, table.Attributes(&all, nil))
		if s.Attribute != "" && (s.Get(&stored) != s.Example || !s.IsZero(&defaults)) {
			t.Errorf("%s is stored as %q, or its default is not the zero value", s.Key, s.Get(&stored))
		}
	}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		of := func(v T) any { return reflect.ValueOf(v).FieldByIndex(f.Index).Interface() }
		if f.Name != nameField && reflect.DeepEqual(of(all), of(defaults)) {
			t.Errorf("no row sets the field %s", f.Name)
		}
	}
}

// TestReleasedForms pins the attributes and the JSON that release 0.4 reads.
func TestReleasedForms(t *testing.T) {
	topic := NewTopic("t")
	values := Values{MessageType: "fifo", Retention: "2d", DedupWindow: "2m", Standby: "no", On: "a"}
	if err := OfTopics.Set(&topic, values); err != nil {
		t.Fatal(err)
	}
	const want = `{"topicName":"t","readQueueNums":8,"writeQueueNums":8,"perm":6,"topicFilterType":"SINGLE_TAG","topicSysFlag":0,"order":false,"messageType":"FIFO","dedupWindow":120000000000,"retention":172800000000000,"standby":"false"}`
	if got, _ := json.Marshal(topic); string(got) != want {
		t.Errorf("the JSON is %s", got)
	}
	got := OfTopics.Attributes(&topic, nil)
	if fmt.Sprint(got) != "map[dedup.window:2m0s message.type:FIFO reserve.time:48]" {
		t.Errorf("the attributes are %v", got)
	}
	topic.MessageType = ""
	stored := map[string]string{"dedup.window": "120s", "message.type": "FIFO", "reserve.time": "1", "keep.queues": "true"}
	got = OfTopics.Attributes(&topic, stored)
	if fmt.Sprint(got) != "map[dedup.window:120s keep.queues:true reserve.time:48]" {
		t.Errorf("after a change the attributes are %v", got)
	}
}

// FuzzSet checks that whatever a setting takes is printed as a text that means the same.
func FuzzSet(f *testing.F) {
	for _, seed := range []string{"", "7", "-1", "1d12h", "OFF", "a=pop, b=pull", "t=3", "1s,1us", "{}", "a;b"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		checkRoundTrip(t, OfTopics, text)
		checkRoundTrip(t, OfGroups, text)
	})
}

func checkRoundTrip[T any](t *testing.T, table Table[T], text string) {
	for _, s := range table {
		var first, second T
		if s.Set(&first, text) != nil || s.Get(&first) == "" {
			continue
		}
		if err := s.Set(&second, s.Get(&first)); err != nil || s.Get(&second) != s.Get(&first) {
			t.Errorf("%s %q is printed as %q, and then as %q: %v", s.Key, text, s.Get(&first), s.Get(&second), err)
		}
	}
}

func TestTheManualListsAllSettings(t *testing.T) {
	const path, mark = "../../docs/reference/topic-settings.md", "-update -->\n"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	head, _, _ := strings.Cut(string(page), mark)
	want := head + mark + section("Topics", OfTopics, NewTopic("")) + section("Consumer groups", OfGroups, NewGroup(""))
	if *update {
		err = os.WriteFile(path, []byte(want), 0o644)
	} else if string(page) != want {
		err = errors.New("docs/reference/topic-settings.md is outdated: run go test ./fsm/settings -update")
	}
	if err != nil {
		t.Error(err)
	}
}

func section[T any](title string, table Table[T], defaults T) string {
	text := "\n## " + title + "\n\n| flag and key | HTTP field | default | allowed | meaning |\n|---|---|---|---|---|\n"
	for _, s := range table {
		help := s.Help
		if s.Attribute != "" {
			help += " In mqadmin it is the attribute `" + s.Attribute + "`."
		}
		if s.Level > 0 {
			help += fmt.Sprintf(" It needs feature level %d.", s.Level)
		}
		text += fmt.Sprintf("| `%s` | `%s` | %s | %s | %s |\n", s.Key, s.JSON, s.Get(&defaults), s.Allowed, help)
	}
	return text
}
