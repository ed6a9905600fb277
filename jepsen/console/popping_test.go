package console

import (
	"os"
	"time"

	"raftmq/transport/client"
	"raftmq/transport/remoting"

	sdk "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// popping is a step of TestPages: groups that consume over gRPC and with POP have a lag and messages in flight.
func popping(s *site, b *tab) {
	s.run("", "topic create jobs --queues 1")
	s.run("a\nb\nc\nd\ne\n", "produce --topic jobs")
	must(s.t, os.Setenv(sdk.CLIENT_LOG_ROOT, s.Dir()))
	sdk.ResetLogger()
	config := &sdk.Config{Endpoint: s.ClientAddrs()[0], ConsumerGroup: "workers"}
	config.Credentials = &credentials.SessionCredentials{}
	simple, err := sdk.NewSimpleConsumer(config,
		sdk.WithSimpleSubscriptionExpressions(map[string]*sdk.FilterExpression{"jobs": sdk.SUB_ALL}))
	must(s.t, err)
	simple.SetRequestTimeout(patience / 3)
	must(s.t, simple.Start())
	s.t.Cleanup(func() { _ = simple.GracefulStop() })
	eventually(s.t, func() error {
		_, err := simple.Receive(s.t.Context(), 2, time.Hour)
		return err
	})
	b.visit("groups/workers", "Lag 5", "In flight 2", " GO ", "jobs TAG *", "Consumes by gRPC simple")
	s.run("", "group describe workers", "(simple) over gRPC")
	b.picture("grpc-group")
	b.visit("consumers", "workers")

	s.run("", "group mode poppers pop --topic jobs")
	c := client.NewCluster(s.ClientAddrs())
	defer c.Close()
	pop := remoting.PopHeader{ConsumerGroup: "poppers", Topic: "jobs", QueueID: -1, MaxMsgNums: 3, FromFirst: true}
	pop.InvisibleTime = time.Hour.Milliseconds()
	cmd := &remoting.Command{Code: remoting.RequestPopMessage}
	pop.Encode(cmd)
	_, err = c.InvokeLeader(s.t.Context(), cmd)
	must(s.t, err)
	b.visit("groups/poppers", "Lag 5", "In flight 3")
	b.visit("groups?sort=inFlight")
	b.until(`[...document.querySelectorAll('main tbody td:first-child a')].map(a => a.textContent)
		.filter(name => ['poppers', 'workers', 'billing'].includes(name)).join() === 'poppers,workers,billing'`)
	singleMessages(s, b)
	needlessReset(s, b)
}

// needlessReset previews a reset to the stored offsets of a consumer group that pops. The console does not offer it.
func needlessReset(s *site, b *tab) {
	s.run("", "group mode idlers pop --topic jobs")
	s.run("", "group reset idlers --topic jobs --to first")
	b.visit("groups/idlers", "Lag 5")
	b.press("Reset offsets")
	b.press("Preview", "Nothing changes")
	b.until(`!document.body.innerText.includes('Apply reset')`)
	b.keys(kb.Escape)
	s.run("", "group delete idlers --yes")
}

// singleMessages makes one of the workers' two messages a dead letter, and releases the other.
func singleMessages(s *site, b *tab) {
	b.visit("groups/workers")
	b.press("In-flight messages", "jobs", "in flight", "@")
	b.rows(2)
	b.picture("in-flight")
	b.press("Dead letter", "workers goes on without message")
	b.press("Move to the dead letters", "The message is a dead letter.")
	b.rows(1)
	b.do(chromedp.Click(chromedp.CSS(`main tbody a[href*="client="]`)))
	b.press("Release all of this client", "use no attempt")
	b.press("Release now", "Released messages: 1", "No message is popped")
	s.run("", "dlq discard workers --all", "1 dead letter")
}
