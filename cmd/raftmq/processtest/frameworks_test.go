package processtest

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestFrameworks runs the programs of docs/applications/frameworks.md and tracing.md with the settings of those pages.
func TestFrameworks(t *testing.T) {
	if !*withFrameworks {
		t.Skip("it needs -frameworks, java 25 and mvn")
	}
	for name, test := range map[string]func(shopCluster){
		"stream":  func(c shopCluster) { testPublishedFramework(c, "Stream", "Spring Cloud Stream") },
		"camel":   func(c shopCluster) { testPublishedFramework(c, "Camel", "Apache Camel") },
		"tracing": testTracingAgent,
		"flink":   testCallsOfFlink,
		"connect": testCallsOfConnect,
	} {
		t.Run(name, func(t *testing.T) {
			test(startShopCluster(t))
		})
	}
}

// surviveLeader kills a leader during a series of sends. A send may fail then, because the machine's load decides
// whether the election outlasts the client's timeout. No other send may fail.
func (a *javaApp) surviveLeader(listeners ...string) (duplicates int) {
	a.mustSend(a.newBodies(40)...)
	for _, listener := range listeners {
		a.awaitAny(listener + " got order-40")
	}
	leader, bodies := a.c.leader("a"), a.newBodies(200)
	wait := a.beginSends(bodies...)
	a.awaitAny("sent " + bodies[0])
	leader.kill()
	failed := wait()
	a.c.leader("a")
	a.mustSend(a.newBodies(40)...)
	duplicates = a.awaitDeliveries(listeners...)
	a.t.Logf("%d messages were delivered with %d duplicates, and %d sends failed",
		len(a.acknowledged), duplicates, failed)
	return duplicates
}

func testPublishedFramework(c shopCluster, class, heading string) {
	app := c.startJava(javaProgram{
		class:        class,
		dependencies: pageBlock(c.t, "frameworks.md", heading, "gradle"),
		code:         pageBlock(c.t, "frameworks.md", heading, "java"),
		yaml:         pageBlock(c.t, "frameworks.md", heading, "yaml"),
	})
	app.mustSend("fails-once")
	app.surviveLeader("billing")
	c.awaitLag(0, c.httpTrigger())
}

func testTracingAgent(c shopCluster) {
	var spans output
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(&spans, r.Body)
	}))
	c.t.Cleanup(collector.Close)
	const heading, pagesCollector = "The OpenTelemetry agent for Java", "http://collector:4318"
	env := pageBlock(c.t, "tracing.md", heading, "env")
	if !strings.Contains(env, pagesCollector) {
		c.t.Fatalf("the page does not name %s", pagesCollector)
	}
	app := c.startJava(javaProgram{
		class:        "Tracing",
		dependencies: pageBlock(c.t, "tracing.md", heading, "gradle"),
		env:          strings.Fields(strings.Replace(env, pagesCollector, collector.URL, 1)),
	})
	app.mustSend("fails-once", "delayed")
	app.surviveLeader("billing", "billing-grpc")
	c.await(func() string {
		for _, text := range []string{"place delayed", "rocketmq-client-4.8", "rocketmq-client-5.0"} {
			if !strings.Contains(spans.String(), text) {
				return "the collector has no span with the text " + text
			}
		}
		return ""
	})
}

func testCallsOfFlink(c shopCluster) {
	c.run(strings.Repeat("old\n", 40), "produce --topic orders")
	c.run("", "topic purge orders --yes")
	app := c.startJava(javaProgram{class: "Flink", dependencies: "org.apache.rocketmq:rocketmq-tools:5.1.1"})
	if duplicates := app.surviveLeader("billing"); duplicates > 0 {
		c.t.Errorf("repeated commits have caused %d duplicates", duplicates)
	}
	c.awaitLag(0, c.httpTrigger())
}

func testCallsOfConnect(c shopCluster) {
	c.follow(pageBlock(c.t, "frameworks.md", "RocketMQ Connect", "sh"))
	worker := javaProgram{class: "Connect", dependencies: "org.apache.rocketmq:rocketmq-tools:4.9.5"}
	first := c.startJava(worker)
	first.surviveLeader("worker")
	c.run("", "topic purge connector-config-topic --yes")
	first.mustSend("kept")
	c.startJava(worker).awaitAny("worker got kept")
}
