package main

import (
	"context"
	"fmt"
	"os"
	"time"
)

const (
	backlogTopic = "backlog"
	// backlogFactor is how much longer the backlog is sent than it is read.
	backlogFactor = 5
)

// storeBacklog sends more messages than a consumer can read in one turn.
func storeBacklog(ctx context.Context, l load, env []string) error {
	_, err := bench(ctx, load{connections: 4, inFlight: 16, size: l.size, duration: backlogFactor * l.duration}, env,
		"--create", "--topic", backlogTopic, "--batch", "16")
	return err
}

// readBacklog reads it for one turn, as fast as it can, and prints the rate.
func readBacklog(ctx context.Context, l load, env []string) error {
	began := time.Now()
	report, err := benchReport(ctx, l.duration, env, "--mode", "consume", "--topic", backlogTopic)
	if err != nil {
		return err
	}
	if took := time.Since(began); took < l.duration {
		return fmt.Errorf("the backlog was read in %v, before the turn had ended", took)
	}
	fmt.Fprintf(os.Stderr, "the consumer has read %.0f messages/s\n", report.Consume.MessagesPerSecond)
	return nil
}
