package console

import (
	"fmt"
	"strings"
	"testing"
)

func TestLiteTopics(t *testing.T) {
	t.Parallel()
	s := startSite(t, 1)
	s.run("", "topic create sessions --message-type lite")
	s.run("", "group set agents --lite-parent sessions")
	var lines strings.Builder
	for i := range 55 {
		fmt.Fprintf(&lines, `{"body":"hi","properties":{"__LITE_TOPIC":"device-%02d"}}`+"\n", i)
	}
	s.run(lines.String(), "produce --topic sessions --input json")
	s.run("1\n2\n", "produce --topic sessions --lite-topic zoe")

	b := openTab(t, consoleOf(s.Node("n1")))
	b.visit("topics/sessions", "Lite topics")
	b.open("Send message")
	b.enter("body", "3")
	b.enter("liteTopic", "zoe")
	b.press("Send", "was stored")
	b.press("Lite topics", "device-00", "Lite topics: 56")
	b.rows(50)
	b.press("Next page", "zoe")
	b.rows(6)

	b.visit("groups/agents", "Lag without a subscriber", "58")
	b.picture("lite-group")
	b.press("Lite topics by lag", "zoe", "Subscribers")
	b.picture("lite-topics")
	b.enter("prefix", "z")
	b.rows(1)
	b.open("Reset offsets")
	b.set("target", "offset")
	b.enter("offset", "2")
	b.press("Preview", "2 messages will be skipped")
	b.press("Apply reset", "were reset")
	s.run("", "consume sessions --group agents --lite-topic zoe --max 1", "3")

	b.visit("groups/agents", "Lite topics by lag")
	b.open("Reset offsets")
	b.press("Preview", "3 messages will be consumed again", "Lite topics: 56")
	b.press("Apply reset", "were reset")
	b.visit("topics/sessions", "agents")
	b.open("Delete")
	b.sees("agents (58)")
}
