package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"
)

// javaSDKJars has the version that scripts/test-sdks tests.
var javaSDKJars = jars{"sdk", "scripts/sdks/java/pom.xml", "5.2.2"}

// applicationLink lets a generator drive an application.
type applicationLink struct {
	application
	running context.Context
	ledger  *ledger
	java    *javaListeners // nil if the application's own listener consumes
}

func (l *applicationLink) send(_ int, numbers []int, body func(int) []byte) error {
	for _, number := range numbers {
		own := bytes.Clone(body(number))
		go func() { l.ledger.respond(number, l.application.send(l.running, own)) }()
	}
	return nil
}

func (l *applicationLink) consume(context.Context) error {
	if l.java == nil {
		return l.listen(l.ledger.receive)
	}
	sdk := l.application.(*sdkApplication)
	l.java.ledger.Store(l.ledger)
	_, err := fmt.Fprintln(l.java.in, sdk.endpoint, sdk.topic)
	return err
}

func (l *applicationLink) close() error {
	if l.java == nil {
		return nil
	}
	_, err := fmt.Fprintln(l.java.in, "close")
	return err
}

// javaListeners is the JVM that runs Listen.java. A message's latency includes the pipe from that JVM.
type javaListeners struct {
	*javaClient
	ledger atomic.Pointer[ledger] // of the present turn
}

func startJavaListeners(ctx context.Context, m *machine) (*javaListeners, error) {
	client, err := m.javaClient(ctx, "Listen", javaSDKJars)
	if err != nil {
		return nil, err
	}
	j := &javaListeners{javaClient: client}
	j.ledger.Store(&ledger{})
	go j.report(make([]byte, m.size))
	return j, nil
}

// report passes each body to the ledger, until the JVM ends.
func (j *javaListeners) report(body []byte) {
	for {
		if _, err := io.ReadFull(j.out, body); err != nil {
			j.ledger.Load().fail(fmt.Errorf("the Java listener: %w", err))
			return
		}
		j.ledger.Load().receive(body)
	}
}

// scheduledRound sends at a fixed rate, and measures the time from each message's scheduled time to its listener.
func scheduledRound(ctx context.Context, g *generator, rate int, d time.Duration) (grpcResult, error) {
	err := g.run(ctx, schedule{rate: rate, messages: messagesIn(d+coolDown, rate), inFlight: 1024, overtime: overtime})
	m := measurement{Workload: workload{Duration: d}}
	m.takeLatencies(g.ledger)
	return grpcResult{messages: float64(m.Messages), failed: float64(m.Retries + m.Unsent), latency: m.Received}, err
}
