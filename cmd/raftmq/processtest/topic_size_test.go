package processtest

import (
	"encoding/json"
	"strings"
	"testing"
)

// TestTopicSizes: the sizes of topics with messages of very different sizes add up to the commit log.
func TestTopicSizes(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	sizes := func() (names string, sum int64) {
		var rows []struct {
			Topic string
			Bytes int64
		}
		if err := json.Unmarshal([]byte(s.run("", "topic list --sort size --json")), &rows); err != nil {
			t.Fatal(err)
		}
		for _, r := range rows {
			var described struct{ Bytes int64 }
			_ = json.Unmarshal([]byte(s.run("", "topic describe --json "+r.Topic)), &described)
			if described.Bytes != r.Bytes {
				t.Errorf("%s has %d bytes in the list and %d in its description", r.Topic, r.Bytes, described.Bytes)
			}
			names, sum = names+r.Topic+" ", sum+r.Bytes
		}
		return names, sum
	}
	for _, topic := range []string{"empty", "many", "spiky"} {
		s.run("", "topic create --queues 2 "+topic)
	}
	s.run(strings.Repeat("m\n", 400), "produce --topic many")
	s.run(strings.Repeat("s\n", 70)+strings.Repeat("x", 1<<20)+"\n"+strings.Repeat("s\n", 200), "produce --topic spiky")
	var status []struct{ Status struct{ LogMax int64 } }
	s.run("", "consume --topic spiky --group g --from first --max 271") // Now all messages are in their queues.
	if err := json.Unmarshal([]byte(s.run("", "cluster status --json")), &status); err != nil {
		t.Fatal(err)
	}
	if names, sum := sizes(); names != "spiky many empty " || sum != status[0].Status.LogMax {
		t.Errorf("%shave %d bytes, and the log has %d", names, sum, status[0].Status.LogMax)
	}
	s.run("", "topic list --sort size", "SIZE spiky", "1.0 MiB many")
	s.refused("", "topic list --sort weight", "allowed: name, size")

	s.run("", "topic delete spiky")
	s.run("", "topic create --queues 2 spiky")
	s.run("s\n", "produce --topic spiky")
	s.run("", "consume --topic spiky --group g --from first --max 1")
	if names, sum := sizes(); names != "spiky many empty " || sum <= status[0].Status.LogMax {
		t.Errorf("deleting a topic has hidden its bytes: %shave %d", names, sum)
	}
}
