package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"raftmq/transport/adminclient"
)

// resetKind is a way in which an operator moves a consumer group.
type resetKind struct {
	name string
	// to is the offset at which the consumer must continue, or queueEnd.
	to int
	// forward says that an orderly listener is stuck at the poison message before the reset.
	forward bool
	// here does it on RaftMQ. RocketMQ is reset to the same offset with mqadmin's request.
	here func(*resetCase)
}

const (
	poisonOffset = 6
	behindPoison = poisonOffset + 1
	queueEnd     = -1
)

var (
	byDeadLetter = resetKind{"dead", behindPoison, true, (*resetCase).deadLetter}
	byShift      = resetKind{"shift", behindPoison, true, (*resetCase).shift}
	toEarliest   = resetKind{"earliest", 0, false, func(c *resetCase) { c.reset("--to", "earliest") }}

	resetKinds = []resetKind{
		byDeadLetter, byShift, toEarliest,
		{"latest", queueEnd, true, func(c *resetCase) { c.reset("--to", "latest") }},
		{"offset", behindPoison, false, func(c *resetCase) { c.reset("--to", strconv.Itoa(c.to)) }},
		{"time", behindPoison, false, func(c *resetCase) { c.reset("--to", c.between.Format(time.RFC3339Nano)) }},
		{"mqadmin", behindPoison, false, (*resetCase).mqadminByTime},
		{"http", behindPoison, true, (*resetCase).post},
	}
)

func (c *resetCase) apply() {
	if c.r.raftmq != "" {
		c.here(c)
		return
	}
	c.mqadmin(order{Do: "reset to offset", Broker: rocketBroker, Offset: c.to})
}

func (c *resetCase) mqadminByTime() {
	c.mqadmin(order{Do: "reset to time", Millis: c.between.UnixMilli()})
}

func (c *resetCase) mqadmin(o order) {
	o.Servers, o.Group, o.Topic = c.r.servers, c.r.full(c.group), c.r.full(c.topic)
	c.r.step("mqadmin: %s in %s", o.Do, c.topic)
	c.r.must(c.r.java.do(o), o.Do)
}

func (c *resetCase) reset(flags ...string) []byte {
	args := []string{"group", "reset", c.r.full(c.group), "--topic", c.r.full(c.topic)}
	return c.r.command(append(args, flags...)...)
}

// awaitCommit waits until the consumer has committed its position, because some commands start from there.
func (c *resetCase) awaitCommit() (queue adminclient.ResetQueue) {
	position := c.length
	if c.stuck {
		position = poisonOffset
	}
	c.r.await("a commit in "+c.topic, patience, func() bool {
		var plan adminclient.Reset
		c.r.must(json.Unmarshal(c.reset("--to", "earliest", "--dry-run", "--json"), &plan), "the plan of a reset")
		queue = plan.Queues[0]
		if c.broadcasts || queue.From == int64(position) {
			return true
		}
		time.Sleep(time.Second)
		return false
	})
	return queue
}

func (c *resetCase) shift() { c.reset("--shift-by", fmt.Sprint(int64(c.to)-c.awaitCommit().From)) }

func (c *resetCase) deadLetter() {
	c.awaitCommit()
	r, group := c.r, c.r.full(c.group)
	var page adminclient.InFlightPage
	r.must(json.Unmarshal(r.command("group", "in-flight", group, "--max", "100", "--json"), &page), "group in-flight")
	for _, m := range page.Messages {
		if m.Topic == r.full(c.topic) {
			r.command("group", "dead-letter", group, "--id", m.ID)
			return
		}
	}
	r.must(errors.New("no message is in flight"), c.topic)
}

// post sends the request of the console.
func (c *resetCase) post() {
	r := c.r
	body := fmt.Sprintf(`{"topic":%q,"queues":[{"broker":%q,"queue":0,"to":%d}]}`, r.full(c.topic),
		c.awaitCommit().Broker, c.to)
	url := "http://" + r.console + "/v1/groups/" + r.full(c.group) + "/reset"
	response, err := http.Post(url, "application/json", strings.NewReader(body))
	r.must(err, url)
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		r.must(fmt.Errorf("%s: %s", response.Status, text), url)
	}
}
