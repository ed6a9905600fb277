package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	javaVersion = "5.3.3"
	javaWarmup  = 40 * time.Second // until the JVMs of the client and of a RocketMQ have compiled their code
)

// javaClient is a JVM with Apache's Java producer. It lives through all turns, so that it warms up only once.
type javaClient struct {
	cmd    *exec.Cmd
	in     io.WriteCloser
	out    io.Reader
	warmed map[string]bool // by name server
}

func startJava(ctx context.Context) (*javaClient, error) {
	jars, err := output(ctx, "scripts/test-java", "--print-jars", javaVersion)
	if err != nil {
		return nil, err
	}
	j := &javaClient{warmed: map[string]bool{}}
	j.cmd = exec.CommandContext(ctx, "java", "-Drocketmq.log.level=OFF", "-cp",
		filepath.Join(strings.TrimSpace(string(jars)), "*"), "Send.java")
	j.cmd.Stderr = os.Stderr
	if j.in, err = j.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if j.out, err = j.cmd.StdoutPipe(); err != nil {
		return nil, err
	}
	return j, j.cmd.Start()
}

// send sends synchronously, from one thread for each message in flight.
func (j *javaClient) send(nameServer string, l load) (r result, err error) {
	warm := warmup
	if !j.warmed[nameServer] {
		j.warmed[nameServer], warm = true, javaWarmup
	}
	_, err = fmt.Fprintln(j.in, nameServer, l.connections*l.inFlight, l.size, warm.Milliseconds(),
		l.duration.Milliseconds())
	if err == nil {
		_, err = fmt.Fscanln(j.out, &r.rate)
	}
	if err != nil {
		return r, fmt.Errorf("the Java client: %w", err)
	}
	return r, nil
}

func (j *javaClient) close() {
	_ = j.in.Close() // it ends with its input
	_ = j.cmd.Wait() // send has reported a failure
}
