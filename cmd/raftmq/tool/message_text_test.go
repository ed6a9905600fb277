package tool

import (
	"encoding/json"
	"maps"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/scripts/testkit/fakecluster"
	"raftmq/transport/adminclient"
)

// consumeOne reads the only message of a topic as JSON.
func consumeOne(t *testing.T, at, topic string) (m adminclient.Message) {
	t.Helper()
	out := mustRun(t, "", "consume", "--topic", topic, "--group", "g", "--max", "1", "--json", at)
	if err := json.Unmarshal([]byte(out), &m); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return m
}

// A property's value is text, whatever lists are separated with elsewhere.
func TestPropertyValuesStayText(t *testing.T) {
	c := fakecluster.Start(t, 1)
	at := "--name-servers=" + c.Addrs()
	mustRun(t, "x", "produce", "--topic", "t", "--property", "place=Köln, Germany", "--property", `size=3"`,
		"--property", "sum=a=1,b=2;c=3", "--tag", "a,b", "--key", "k,1 k;2", at)
	m := consumeOne(t, at, "t")
	delete(m.Properties, record.PropertyUniqKey)
	if want := map[string]string{"place": "Köln, Germany", "size": `3"`, "sum": "a=1,b=2;c=3", "TAGS": "a,b",
		"KEYS": "k,1 k;2"}; !maps.Equal(m.Properties, want) {
		t.Errorf("%q, want %q", m.Properties, want)
	}
}

func TestConsumeJSONKeepsBytes(t *testing.T) {
	c := fakecluster.Start(t, 1)
	at := "--name-servers=" + c.Addrs()
	for topic, body := range map[string]string{"latin1": "caf\xe9", "gbk": "\xc4\xe3\xba\xc3", "nul": "a\x00\x80"} {
		mustRun(t, body, "produce", "--topic", topic, at)
		if m := consumeOne(t, at, topic); string(m.BodyBase64) != body || m.Body == "" {
			t.Errorf("%s: %q, %q, want %q", topic, m.BodyBase64, m.Body, body)
		}
	}
	mustRun(t, "你好", "produce", "--topic", "utf8", at)
	if m := consumeOne(t, at, "utf8"); m.BodyBase64 != nil || m.Body != "你好" {
		t.Errorf("%q, %q", m.BodyBase64, m.Body)
	}
}
