package processtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"raftmq/transport/remoting"

	"go.yaml.in/yaml/v3"
)

// kedaTrigger reads a value by the rules of a scaler of KEDA 2.17.2.
type kedaTrigger func() (float64, error)

type kedaTriggers []struct{ Metadata map[string]string }

// httpTrigger is the manual's trigger of the type metrics-api. Like a Service, it asks the nodes in turn.
func (c shopCluster) httpTrigger() kedaTrigger {
	var object struct {
		Spec struct{ Triggers kedaTriggers }
	}
	c.must(yaml.Unmarshal([]byte(pageBlock(c.t, "autoscaling.md", "With the HTTP API", "yaml")), &object))
	settings := object.Spec.Triggers[0].Metadata
	address, err := url.Parse(settings["url"])
	c.must(err)
	turn := 0
	return func() (float64, error) {
		turn++
		body, err := c.get(c.nodes[turn%len(c.nodes)].port+3, address.Path)
		if err != nil {
			return 0, err
		}
		var fields map[string]any
		c.must(json.Unmarshal(body, &fields))
		value, isNumber := fields[settings["valueLocation"]].(float64)
		if !isNumber {
			c.t.Fatalf("the response is %s", body)
		}
		return value, nil
	}
}

// prometheusTrigger is a trigger of the type prometheus.
func (c shopCluster) prometheusTrigger(port int, settings map[string]string) kedaTrigger {
	return func() (float64, error) {
		body, err := c.get(port, "/api/v1/query?query="+url.QueryEscape(settings["query"]))
		if err != nil {
			return 0, err
		}
		var response struct {
			Data struct{ Result []struct{ Value [2]any } }
		}
		c.must(json.Unmarshal(body, &response))
		switch result := response.Data.Result; {
		case len(result) == 1:
			return strconv.ParseFloat(fmt.Sprint(result[0].Value[1]), 64)
		case len(result) == 0 && settings["ignoreNullValues"] != "false":
			return 0, nil
		}
		return 0, errors.New("the result is not a single value")
	}
}

// awaitLag waits until each trigger gives a value.
func (c shopCluster) awaitLag(want float64, triggers ...kedaTrigger) {
	c.t.Helper()
	for i, read := range triggers {
		c.await(func() string {
			if got, err := read(); err != nil || got != want {
				return fmt.Sprintf("trigger %d gives %v, want %v: %v", i, got, want, err)
			}
			return ""
		})
	}
}

// only returns the trigger with a check that it gives no other value. It may still fail.
func (read kedaTrigger) only(t *testing.T, want float64) kedaTrigger {
	return func() (float64, error) {
		got, err := read()
		if err == nil && got != want {
			t.Fatalf("a trigger gives the false value %v, want %v", got, want)
		}
		return got, err
	}
}

// TestAutoscalingByHTTP causes the situations of docs/applications/autoscaling.md for the HTTP path.
func TestAutoscalingByHTTP(t *testing.T) {
	t.Parallel()
	c := startShopCluster(t)
	c.causeLag(c.httpTrigger(), func() {})
	lag := c.httpTrigger().only(t, shopLag)
	c.leader("a").kill()
	for range c.nodes {
		c.awaitLag(shopLag, lag)
	}
	asked := c.leader("a").port + 3
	if body, err := c.get(asked, "/v1/groups/billing/lag/missing"); err == nil {
		t.Errorf("a missing topic has %s", body)
	}
	c.leader("b").kill()
	if body, err := c.get(asked, "/v1/groups/billing/lag/orders"); err == nil {
		t.Errorf("the response without broker group b is %s", body)
	}
}

func TestAutoscalingByPrometheus(t *testing.T) {
	if !*withFrameworks {
		t.Skip("it needs -frameworks and prometheus")
	}
	c := startShopCluster(t)
	p := c.startPrometheus()
	var page kedaTriggers
	c.must(yaml.Unmarshal([]byte(pageBlock(t, "autoscaling.md", "With Prometheus", "yaml")), &page))
	c.causeLag(c.prometheusTrigger(p.port, page[0].Metadata), p.awaitScrapes)
	lag := c.prometheusTrigger(p.port, page[0].Metadata).only(t, shopLag)
	plainSum := p.query(`sum(raftmq_consumer_backlog_messages{topic="orders"})`)
	awaitPlainSum := func(want float64) {
		t.Helper()
		c.awaitLag(want, func() (float64, error) {
			_, _ = lag()
			return plainSum()
		})
	}

	old := c.leader("a")
	p.stale.Store(old)
	old.kill()
	awaitPlainSum(shopLag + lagInA)
	c.awaitLag(shopLag, lag)
	p.stale.Store(nil)
	awaitPlainSum(shopLag)

	c.leader("a").kill()
	awaitPlainSum(shopLag - lagInA)
	c.leader("b").kill()
	awaitPlainSum(0)
	old.start(t)
	awaitPlainSum(lagInA)
	c.says(false, "cluster status"+c.asAdministrator(), "b1")
	if got, err := lag(); err == nil {
		t.Errorf("the lag without broker group b is %v", got)
	}
	c.group("b")[0].start(t)
	c.awaitLag(shopLag, lag)
}

// These are the lags after causeLag.
const shopLag, lagInA = 76, 38

// causeLag takes the consumer group billing through the states in which other figures have no lag. awaitFresh waits
// until the trigger reflects the present.
func (c shopCluster) causeLag(lag kedaTrigger, awaitFresh func()) {
	c.awaitLag(0, lag)
	c.run(strings.Repeat("order\n", 80), "produce --topic orders")
	c.awaitLag(80, lag)

	shop := c.credentials("shop")
	c.run("", "group set billing --retry-max-times 3")
	for i, group := range []string{"a", "b"} {
		c.call(c.leader(group), shop, nil, remoting.RequestUpdateConsumerOffset, "",
			"consumerGroup", "billing", "topic", "orders", "queueId", "0", "commitOffset", "2")
		c.awaitLag(float64(78-2*i), lag)
	}

	for _, member := range []remoting.ConsumerData{
		{
			ConsumeType:         remoting.ConsumePassively,
			SubscriptionDataSet: []remoting.SubscriptionData{{Topic: "orders-other", SubString: "*"}},
		},
		{ConsumeType: remoting.ConsumeActively}, // It assigns its own queues.
	} {
		member.GroupName = "billing"
		member.MessageModel = remoting.Clustering
		heartbeat := remoting.HeartbeatData{ClientID: member.ConsumeType}
		heartbeat.ConsumerDataSet = append(heartbeat.ConsumerDataSet, member)
		c.call(c.leader("a"), shop, nil, remoting.RequestHeartBeat, string(heartbeat.Encode()))
		awaitFresh()
		c.awaitLag(shopLag, lag.only(c.t, shopLag))
	}
}
