package main

import (
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// resetAfterStop checks that a reset is refused under a pull consumer, and holds once that consumer has stopped.
func resetAfterStop(r *run, c consumer) {
	r.countsItself = true
	r.topic("t", 1)
	queue := &resetCase{r: r, group: c.group, topic: "t", length: behindPoison}
	queue.send(r.javaProducer(), 0, queue.length)
	c.from = "CONSUME_FROM_FIRST_OFFSET"
	running := r.begin(c)
	r.awaitDeliveries(c.group, queue.message(0), 1)
	queue.awaitCommit()
	reset := func() ([]byte, error) {
		return exec.Command(r.raftmq, "group", "reset", r.full(c.group), "--topic", r.full("t"), "--to", "first",
			"--name-servers", r.servers, "--timeout", "1m").CombinedOutput()
	}
	if output, err := reset(); err == nil || !strings.Contains(string(output), "stop them first") {
		r.must(fmt.Errorf("it was not refused: %s", output), "a reset under a pull consumer")
	}
	running.stop()
	r.await("a reset after the consumer's stop", patience, func() bool {
		time.Sleep(2 * time.Second)
		_, err := reset()
		return err == nil
	})
	r.begin(c)
	for offset := range queue.length {
		r.awaitDeliveries(c.group, queue.message(offset), 2)
	}
}
