package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"strings"
	"time"
)

// A driver is a small program around one SDK, so that all SDKs run the same cases. It reads these commands, and
// responds to each with the line "ok" or "error REASON":
//
//	send TOPIC NAME BODY
//	push|simple CONSUMER TOPIC GROUP    starts a lite consumer
//	subscribe CONSUMER NAME [START]     START is min, max, an offset, or -N to go N messages back
//	unsubscribe CONSUMER NAME
//	receive CONSUMER                    lets a simple consumer receive and acknowledge one batch
//	evicted CONSUMER NAME               waits until the SDK has dropped the name
//
// For each delivery it prints "got CONSUMER NAME BODY ATTEMPT NUMBER-OF-PROPERTIES". A listener always fails at the
// body "fail", and suspends the body "suspend" once.
type driver struct {
	commands  io.Writer
	responses chan string
}

// patience is below the 30 s after which an SDK repeats its set, which would hide a lost subscription.
const patience = 25 * time.Second

type delivery struct {
	consumer, name, body string
	attempt, properties  int
}

// startDriver starts a driver, which ends with this process.
func startDriver(command []string, delivered func(delivery)) *driver {
	process := exec.Command(command[0], command[1:]...)
	process.Stderr = os.Stderr
	input, inputErr := process.StdinPipe()
	output, outputErr := process.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, process.Start()); err != nil {
		log.Fatal(err)
	}
	d := &driver{input, make(chan string)}
	go func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			switch word, rest, _ := strings.Cut(lines.Text(), " "); word {
			case "ok", "error":
				d.responses <- rest
			case "got":
				var m delivery
				if _, err := fmt.Sscan(rest, &m.consumer, &m.name, &m.body, &m.attempt, &m.properties); err != nil {
					log.Fatalf("the driver has printed %q: %v", lines.Text(), err)
				}
				delivered(m)
			}
		}
		log.Fatalf("the driver has ended: %v", process.Wait())
	}()
	return d
}

func (d *driver) run(words ...string) error {
	command := strings.Join(words, " ")
	if _, err := fmt.Fprintln(d.commands, command); err != nil {
		return err
	}
	if reason := <-d.responses; reason != "" {
		return fmt.Errorf("%s: %s", command, reason)
	}
	return nil
}

func raftmq(arguments string) error {
	output, err := exec.Command(os.Getenv("RAFTMQ_BIN"), strings.Fields(arguments)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("raftmq %s: %w: %s", arguments, err, output)
	}
	return nil
}

// liteFailover is failover with a driver's lite consumers. All messages have one name, so a lost batch is a pause.
func liteFailover(command []string, topic string, clients int) {
	report := func(event, client, body string) { fmt.Println(time.Now().UnixMilli(), event, client, body) }
	d := startDriver(command, func(m delivery) { report("received", m.consumer, m.body) })
	for i := range clients {
		client := fmt.Sprint(i)
		err := errors.Join(
			raftmq("group set "+topic+client+" --orderly --lite-parent "+topic),
			d.run("push", client, topic, topic+client),
			d.run("subscribe", client, "session"))
		if err != nil {
			log.Fatal(err)
		}
	}
	for n := 0; ; n++ {
		time.Sleep(25 * time.Millisecond)
		client := fmt.Sprint(n % clients)
		body := fmt.Sprint(client, "-", n/clients)
		if err := d.run("send", topic, "session", body); err != nil {
			log.Print(err)
			report("failed", client, body)
		} else {
			report("sent", client, body)
		}
	}
}
