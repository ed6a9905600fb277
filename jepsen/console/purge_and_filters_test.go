package console

import (
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

// TestFiltersAndPurge finds messages by their content, looks at the values that apply, and purges their topic.
func TestFiltersAndPurge(t *testing.T) {
	t.Parallel()
	s := startSite(t, 1)
	s.fill()
	s.run(strings.Repeat("x", 1000)+" Coffee\ntea\n", "produce --topic orders --tag paid --key k")
	s.await("/v1/messages?topic=orders&key=k", `"body":"tea"`)
	s.await("/v1/messages?topic=orders&key=k&text=coffee", `"truncated":true`)
	s.run("", "message find --topic orders --key k --text coffee --max 1", "xxx")
	s.run("", "message find --topic orders --tag new --text coffee", "no message found")

	b := openTab(t, consoleOf(s.Node("n1")))
	b.visit("messages?topic=orders")
	b.enter("tag", "paid || refunded"+kb.Enter)
	b.rows(2)
	b.enter("text", "coffee"+kb.Enter)
	b.rows(1)
	b.picture("filters")
	b.until(`document.querySelector('main tbody a').click(), true`)
	b.sees("Message id (msgId)", "Offset id (offsetMsgId)")

	b.visit("groups/billing", "In order for gRPC consumers automatic")
	b.picture("group-settings")
	b.visit("topics")
	b.open("Create topic")
	b.until(`document.querySelector('[name=retention]:placeholder-shown').placeholder === 'Cluster default (3 days)'`)
	b.visit("topics/orders", "Retention 3 days (cluster default)")

	b.open("Purge")
	b.sees("All messages (122)", "billing (2)")
	b.enter("typed", "order"+kb.Enter)
	b.sees("The name is orders.")
	b.picture("purge")
	b.enter("typed", "orders"+kb.Enter)
	b.sees("orders was purged of its messages (122)", "Messages 0")
	b.visit("messages?topic=orders", "No message found")
	must(t, lacks(s.Node("n1").LogTail(1<<20), "request=PURGE_TOPIC what=topic=orders"))
	for topic, want := range map[string]int{"none": http.StatusNotFound, "SCHEDULE_TOPIC_XXXX": http.StatusConflict} {
		if status, answer := s.call("/v1/topics/"+topic+"/purge", "{}"); status != want {
			t.Errorf("a purge of %s: %d %s", topic, status, answer)
		}
	}
}

// TestRareMatches checks that a filter finds each match once, although a page passes over only a part of the topic.
func TestRareMatches(t *testing.T) {
	t.Parallel()
	s := startSite(t, 1)
	finds := func(query string, want int) {
		found := all[struct{ ID string }](s, "/v1/messages?topic=sparse&text=needle"+query)
		distinct := map[string]bool{}
		for _, m := range found {
			distinct[m.ID] = true
		}
		if len(found) != want || len(distinct) != want {
			t.Errorf("%q finds %v, want %d messages", query, found, want)
		}
	}
	lines := strings.Repeat("hay\n", 150) + "needle\n"
	s.run("", "topic create sparse --queues 1")
	s.run(strings.Repeat(lines, 3), "produce --topic sparse")
	finds("&queue=0", 3)

	s.run("", "topic set sparse --queues 3")
	s.run(strings.Repeat(lines, 6), "produce --topic sparse")
	s.run("", "topic set sparse --queues 200") // A page now passes over 100 messages of each queue.
	s.await("/v1/messages?topic=sparse&text=needle", `{"items":[],"next":`)
	finds("", 9)
	finds("&limit=1", 9)
	if out, err := s.try("", "message find --topic sparse --text needle"); strings.Count(out, "needle") != 9 {
		t.Errorf("the command ends with %v, and prints:\n%s", err, out)
	}
}
