package console

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// Further steps of TestPages.

func changes(s *site, b *tab) {
	s.run("", "topic create scratch --queues 4")
	s.run(strings.Repeat("x\n", 8), "produce --topic scratch")
	s.run("", "group set sweeper")
	s.run("", "group reset sweeper --topic scratch --to first")
	b.visit("topics/scratch", "Messages 8", "sweeper 8")
	b.press("Change", "Change scratch")
	b.press("More settings")
	b.enter("readQueues", "2"+kb.Enter)
	b.sees("hold 4 messages, which can no longer be read")
	b.picture("change-topic")
	b.enter("readQueues", "6"+kb.Tab+"6")
	b.set("perm", "r")
	b.enter("dedupWindow", "90s")
	b.press("Save", "scratch was changed", "Queues 6 Permission read only", "Dedup window 1 min 30 s")
	s.run("", "topic list", "scratch raftmq-a 6 6")

	b.visit("groups/sweeper", "Retries at most 16")
	b.press("Change")
	b.enter("retryMaxTimes", "3")
	b.enter("consumeEnable", " ")
	b.set("consumeMessageOrderly", "true")
	b.press("Save", "Consumption is turned off", "Retries at most 3", "Allow broadcasting yes", "gRPC consumers yes")
	s.run("", "group set sweeper", "retryMaxTimes 3", "consumeEnable false")

	b.visit("topics/scratch")
	b.press("Delete", "The topic has 8 messages", "sweeper (8)")
	b.picture("delete")
	b.enter("typed", "orders"+kb.Enter)
	b.sees("The name is scratch")
	b.enter("typed", "scratch"+kb.Enter)
	b.sees("scratch was deleted", "orders 4")
	b.visit("topics/scratch", "topic scratch does not exist")
	b.visit("groups/sweeper")
	b.press("Delete", "waiting dead letters (0)")
	b.enter("typed", "sweeper"+kb.Enter)
	b.sees("sweeper was deleted")
	b.visit("groups/sweeper", "group sweeper does not exist")
	must(s.t, lacks(s.Node("n1").LogTail(1<<20), `request=DELETE_TOPIC_IN_BROKER what=topic=scratch user="(loopback)"`))
}

func live(s *site, b *tab) {
	s.run("", "topic create clicks --queues 3")
	b.visit("topics/clicks")
	b.press("Live messages", "Waiting for messages")
	s.run("Red shoes\n", "produce --topic clicks --tag cart")
	b.sees("cart Red shoes")
	b.press("Send message", "Send a message to clicks")
	b.enter("body", " blue <b>hat</b>")
	b.enter("tag", "view"+kb.Tab+"user-7 user-8"+kb.Tab+"2")
	b.enter("properties", "region")
	b.press("Send", "does not have the form name=value")
	b.enter("properties", "region=eu")
	b.picture("send")
	b.press("Send", "was stored", "view user-7 user-8 blue <b>hat</b>")
	b.until(`document.querySelector('main tbody tr').innerText.includes('blue')`)
	s.await("/v1/messages?topic=clicks&queue=2", `"region":"eu"},"body":" blue`)

	for _, filter := range [][3]string{{"text", "RED", "Red shoes"}, {"tag", "view", "hat"}, {"key", "user-8", "hat"}} {
		b.enter(filter[0], filter[1])
		b.rows(1)
		b.sees(filter[2])
		b.enter(filter[0], kb.Backspace)
		b.rows(2)
	}
	b.press("Pause", "Paused")
	s.run("later\n", "produce --topic clicks")
	s.await("/v1/topics/clicks/newest", "later")
	b.rows(2)
	b.press("Resume", "later")
	b.rows(3)
}

func timers(s *site, b *tab) {
	b.visit("timers", "No timer message waits")
	for hours, key := range []string{"kept", "recalled"} {
		b.visit("topics/clicks")
		b.press("Send message")
		b.enter("body", "reminder")
		b.enter("keys", key)
		b.set("due", time.Now().Add(time.Duration(5-hours)*time.Hour).Format("2006-01-02T15:04"))
		b.press("Send", "was stored")
	}
	b.visit("timers", "Pending in all topics 2", "clicks recalled 8 B", "clicks kept 8 B")
	b.press("Recall", "will not be delivered to clicks")
	b.press("Recall message", "The message was recalled")
	b.rows(1)
	b.sees("clicks kept")
	b.enter("topic", "orders")
	b.sees("No timer message waits")
}

func quotas(s *site, b *tab) {
	b.visit("quotas", "No quotas")
	s.run("", "quota set click* --max-stored 1 --max-send-rate 1MiB")
	if out, err := s.try("refused\n", "produce --topic clicks"); err == nil {
		b.t.Errorf("a full quota takes a message: %s", out)
	}
	b.sees("click* refusing", "of 1 B", "of 1 MiB/s")
	b.picture("quotas")
	b.visit("cluster", "quota click* is refusing")
	s.run("", "quota delete click*")
}

// troubles: a stock consumer fails every message, and the first page says so.
func troubles(s *site, b *tab) {
	p, err := producer.NewDefaultProducer(producer.WithGroupName("checkout"), producer.WithInstanceName("till"),
		producer.WithNameServer(s.ClientAddrs()), producer.WithSendMsgTimeout(patience))
	must(s.t, err)
	must(s.t, p.Start())
	s.t.Cleanup(func() { must(s.t, p.Shutdown()) })
	c, err := consumer.NewPushConsumer(consumer.WithGroupName("mailer"), consumer.WithInstance("postman"),
		consumer.WithNameServer(s.ClientAddrs()), consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	must(s.t, err)
	must(s.t, c.Subscribe("clicks", consumer.MessageSelector{},
		func(context.Context, ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			return consumer.ConsumeRetryLater, nil
		}))
	must(s.t, c.Start())
	s.t.Cleanup(func() { must(s.t, c.Shutdown()) })
	_, err = p.SendSync(s.t.Context(), primitive.NewMessage("clicks", []byte("paid")))
	must(s.t, err)

	b.visit("producers", "checkout", "@till 127.0.0.1:")
	b.filter("nobody")
	b.sees("No match")
	b.visit("consumers", "mailer", "@postman 127.0.0.1:", "shipping", "@packer")
	s.run("again\n", "produce --topic clicks") // failures count for a minute
	b.visit("cluster", "Consumer groups that need attention", "mailer failing", "dead letters")
	b.until(`document.querySelector('#problems tbody a').textContent === 'mailer' &&
		!document.body.innerText.includes('Nothing is known to be wrong')`)
	s.run("again\n", "produce --topic clicks")
	b.visit("groups/mailer", "16, unless a consumer asks for another number")
	b.until(`/Waiting retries\s+[1-9]/.test(document.querySelector('.figures').innerText) &&
		document.querySelector('.figures .bad dt')?.textContent === 'Failed/s'`)
	b.picture("failing-group")
}

// orders: a column sorts the rows of all pages.
func orders(s *site, b *tab) {
	first := func(name string) {
		b.t.Helper()
		b.until(fmt.Sprintf(`document.querySelector('main tbody a')?.textContent === %q`, name))
	}
	b.visit("topics?limit=1")
	first("clicks")
	b.until(`document.querySelector('th a').click(), true`)
	first("orders")
	b.until(`document.querySelector('th[aria-sort]').textContent === 'Messages'`)
	b.press("Next page", "First page")
	b.until(`document.querySelector('main tbody a').textContent !== 'orders'`)
	s.run("again\n", "produce --topic clicks")
	b.visit("groups")
	b.set("sort", "failTps")
	first("mailer")
	b.set("sort", "lag")
	first("billing")
}

func strangeText(s *site, b *tab) {
	s.send("payments", "gbk", 0, "\xb6\xa9\xb5\xa5 7")
	s.send("payments", "a\u202eb", 0, "\x1b[31mred")
	id := s.send("payments", "protobuf", 0, "\x08\x01\x12\x03abc")
	b.visit("messages?topic=payments", "gbk 订单 7", `a\u202Eb \x1B[31mred`, "protobuf binary")
	b.visit("messages/"+id, "binary", "08 01 12 03")
}

func (b *tab) speak(languages string) {
	b.t.Helper()
	_, err := chromedp.Call(b.ctx, emulation.SetUserAgentOverride,
		emulation.SetUserAgentOverrideParams{UserAgent: "Chromium", AcceptLanguage: languages})
	must(b.t, err)
	b.do(chromedp.Reload())
	b.loaded()
}

// languages: the first of the browser's languages that the console has decides.
func languages(_ *site, b *tab) {
	b.visit("cluster")
	b.speak("de,zh-TW,en")
	b.sees("需要关注的消费组", "主节点 n1", "每秒消息数")
	b.until(`document.documentElement.lang === 'zh-CN'`)
	b.picture("chinese")
	b.press("主题", "队列 消息")
	b.open("创建主题")
	b.keys("zh" + kb.Tab + "1" + kb.Enter)
	b.sees("已创建主题 zh，共 1 个队列。")
	b.visit("groups/billing", "堆积量")
	b.picture("chinese-group")
	b.speak("de,en,zh")
	b.sees("Lag in time")
}
