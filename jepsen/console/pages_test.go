package console

import (
	"bytes"
	"cmp"
	"compress/zlib"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/rlog"
	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// TestPages uses every page, and every action that one node has, by keyboard.
func TestPages(t *testing.T) {
	t.Parallel()
	s := startSite(t, 1)
	b := openTab(t, consoleOf(s.Node("n1")))
	emptyPages(b)
	s.fill()
	for _, step := range []func(*site, *tab){topics, members, resets, searches, bodies, strangeText, deadLetters,
		changes, live, timers, quotas, troubles, orders, popping, transactions, topicTypes, chosenLetters,
		languages, looks} {
		step(s, b)
	}
	b.until(`performance.getEntriesByType('resource').every(r => r.name.startsWith(location.origin))`)
}

func emptyPages(b *tab) {
	b.sees("Leader n1", "1 of 1", "Nothing is known to be wrong")
	b.press("Topics", "No topics yet")
	b.picture("empty")
	b.press("Groups", "No consumer groups yet")
	b.press("Messages", "Find a message")
	b.press("Dead letters", "No dead letters")
	b.press("Producers", "No producer is connected")
	b.press("Consumers", "No consumer is online")
	b.visit("topics/%RETRY%x", "Not found", "topic %RETRY%x does not exist")
	b.visit("groups/x", "group x does not exist")
	b.visit("dead-letters/y", "group y does not exist")
	b.visit("messages/x", "no such message")
	b.visit("constructor", "no such page")
}

func topics(s *site, b *tab) {
	b.visit("topics", "orders 4 120")
	b.press("Create topic", "Create a topic")
	b.keys("no good" + kb.Enter)
	b.sees("allowed: letters")
	b.enter("topic", "orders"+kb.Enter)
	b.sees("topic orders exists already")
	b.enter("topic", "payments"+kb.Tab+"2"+kb.Enter)
	b.sees("Topic payments was created with 2 queues", "payments 2 0")
	b.until(`document.activeElement.textContent === 'Create topic'`) // also after the refresh
	s.run("", "topic list", "payments raftmq-a 2 2", "orders raftmq-a 4 4")
	b.filter("ORD")
	b.rows(1)
	b.do(chromedp.Reload())
	b.rows(1)
	b.press("orders", "Messages 120", "billing 0", "Queue 3 0 30 30")
	b.press("Queue 3", "Queue 3, newest first")
	b.rows(30)
}

func members(s *site, b *tab) {
	rlog.SetLogLevel("fatal")
	c, err := consumer.NewPushConsumer(consumer.WithGroupName("shipping"), consumer.WithInstance("packer"),
		consumer.WithNameServer(s.ClientAddrs()))
	must(s.t, err)
	must(s.t, c.Subscribe("orders", consumer.MessageSelector{Type: consumer.TAG, Expression: "new"},
		func(context.Context, ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			return consumer.ConsumeSuccess, nil
		}))
	must(s.t, c.Start())
	s.t.Cleanup(func() { must(s.t, c.Shutdown()) })
	b.visit("groups", "billing dead letters offline 0", "shipping 1 online")
	b.press("shipping", "@packer 127.0.0.1:", " GO ", "orders TAG new", "@packer orders 3", "by remoting push")
}

func resets(s *site, b *tab) {
	b.visit("groups/billing", "orders 3 30 30 0", "No consumer is online")
	b.press("Reset offsets")
	b.press("Preview", "120 messages will be consumed again")
	b.picture("reset")
	b.keys(kb.Escape)
	s.run("", "group describe billing", "orders 3 30 30 0")

	b.press("Reset offsets")
	b.press("Preview", "Apply reset")
	b.enter("target", "S") // an edit takes the preview back
	b.enter("shiftBy", "-7")
	b.enter("queue", "2")
	b.press("Preview", "2 30 23 -7")
	b.press("Apply reset", "were reset", "orders 2 23 30 7", "orders 3 30 30 0")

	b.press("Reset offsets")
	b.set("target", "offset")
	b.enter("offset", "9223372036854775807") // rounded, it would be refused
	b.press("Preview", "7 messages will be skipped", "2 23 30 * +7")
	b.enter("target", kb.ArrowUp)
	b.set("time", "2020-01-01T00:00")
	b.press("Preview", "113 messages will be consumed again")
	b.press("Apply reset", "Lag 120")
	s.run("", "group describe billing", "orders 3 0 30 30")
	b.press("Reset offsets")
	b.press("Preview", "A disconnected clustering push consumer") // The stored offsets are at the target already.
	b.press("Apply reset", "were reset", "Lag 120")

	b.until(`(await import('./format.js')).number((await import('./api.js')).parse('[9007199254740993]')[0]) ===
		'9,007,199,254,740,993'`)
}

func searches(s *site, b *tab) {
	b.visit("messages")
	b.enter("topic", "orders")
	b.set("from", "2020-01-01T00:00")
	b.press("Search", "Oldest first")
	b.rows(50)
	b.press("Next page", "First page")
	b.press("Next page")
	b.rows(20)
	b.set("to", "2021-01-01T00:00")
	b.press("Search", "No message found")

	id := s.send("orders", "invoice-7", 0, `{"a":9007199254740993,"a":["x, \"y\":",{}]}`)
	b.visit("messages?topic=orders")
	b.enter("key", "invoice-7"+kb.Enter)
	b.rows(1)
	b.enter("message", id+kb.Enter)
	b.sees("JSON", `{ "a": 9007199254740993, "a": [ "x, \"y\":", {} ] }`, "KEYS invoice-7", "billing waiting")
}

func bodies(s *site, b *tab) {
	const markup = `<img/src=x/onerror=alert(1)><script>alert(2)</script>`
	id := s.send("payments", markup, 0, markup)
	for _, place := range []string{"messages?topic=payments", "messages/" + id, "topics?match=" + markup} {
		b.visit(place, markup)
		b.until(`!document.querySelector('main img, main script')`)
	}
	b.visit("messages/"+s.send("payments", "k", 0, "\xff\x00AB"), "binary", "0000 ff 00 41 42 ..AB")

	large := strings.Repeat("€€€€ €", 30_000)
	var packed bytes.Buffer
	z := zlib.NewWriter(&packed)
	_, err := io.WriteString(z, large)
	must(s.t, cmp.Or(err, z.Close()))
	id = s.send("payments", "k", 1, packed.String())
	b.visit("messages/"+id, "text", "stored with zlib", "beginning of the body", "€€€")
	dir := s.t.TempDir()
	_, err = chromedp.CallBrowser(b.ctx, browser.SetDownloadBehavior,
		browser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: dir})
	must(s.t, err)
	b.press("Download body")
	eventually(s.t, func() error {
		if got, err := os.ReadFile(filepath.Join(dir, id+".bin")); string(got) != large {
			return fmt.Errorf("the download has %d of %d bytes: %v", len(got), len(large), err)
		}
		return nil
	})
}

func deadLetters(s *site, b *tab) {
	b.visit("dead-letters", "billing 3 0")
	b.press("billing", "Waiting 3", "waiting orders 0 one")
	b.press("Resend dead letters")
	b.enter("count", "2"+kb.Tab+"1"+kb.Enter)
	b.sees("Resent 2 dead letters", "Waiting 1", "resent orders 1 two", "waiting orders 2 three")
	s.run("", "consume --topic %RETRY%billing --group billing --max 2", "one two")
	s.run("a\nb\n", "produce --topic %DLQ%shipping") // a producer creates it with several queues
	b.visit("dead-letters/shipping", "other queues than 0", "Waiting 1 Resent 0")
	must(s.t, lacks(s.Node("n1").LogTail(1<<20), `"group=billing limit=1" user="(loopback)" from=127.0.0.1 node=n1`,
		"topic=payments queues=2", "group=billing topic=orders raftmq-a/2=30->23"))
}

const dark = `getComputedStyle(document.body).backgroundColor.match(/\d+/)[0] < 128`

// everyLook: each page follows the system's theme, fits its screen, and has names for its fields.
func (b *tab) everyLook(places ...string) {
	b.t.Helper()
	for _, screen := range []struct {
		theme string
		width int64
	}{{"dark", 1280}, {"light", 360}, {"light", 1280}} {
		_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: screen.theme}},
		})
		must(b.t, err)
		b.do(chromedp.EmulateViewport(screen.width, 800))
		b.until(fmt.Sprintf("(%s) === %t", dark, screen.theme == "dark"))
		for _, place := range places {
			b.visit(place)
			b.until(`document.querySelector('main table') && document.documentElement.scrollWidth <= innerWidth &&
				[...document.querySelectorAll('input, select')].every(e => e.ariaLabel || e.labels[0].innerText)`)
			b.until(graphsDrawn)
			name := strings.NewReplacer("/", "-", "?", "-").Replace(place)
			b.picture(fmt.Sprintf("%s-%d-%.24s", screen.theme, screen.width, name))
		}
	}
}

func looks(s *site, b *tab) {
	id := all[struct{ ID string }](s, "/v1/messages?topic=orders")[0].ID
	b.everyLook("cluster", "topics", "topics/orders", "topics/clicks/live", "groups", "groups/shipping",
		"messages?topic=orders", "messages/"+id, "dead-letters", "dead-letters/billing", "timers", "transactions",
		"producers", "consumers")
	b.enter("theme", "D")
	b.until(dark)
	b.do(chromedp.Reload())
	b.until(dark)
}
