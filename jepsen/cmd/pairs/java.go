package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"raftmq/jepsen/cluster"
)

// linkJars fetches the Java clients while this program still has the machine's network.
func (o options) linkJars(ctx context.Context, dir string) error {
	for _, version := range o.java {
		script := filepath.Join(o.root, "scripts/test-java")
		jars, err := cluster.Output(exec.CommandContext(ctx, script, "--print-jars", version))
		if err != nil {
			return fmt.Errorf("%s: %w", script, err)
		}
		if err := os.Symlink(strings.TrimSpace(string(jars)), filepath.Join(dir, "jars-"+version)); err != nil {
			return err
		}
	}
	return nil
}

// startJava runs Pairs.java once for each version. Both sides share the process, and so they share its pauses.
func (s *site) startJava(ctx context.Context) error {
	var starts []chan error
	for _, version := range s.java {
		name := "java" + version[:1]
		cmd := exec.CommandContext(ctx, "java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData",
			"-Xmx1g", "-Duser.home="+filepath.Join(s.dir, version), "-cp", filepath.Join(s.dir, "jars-"+version, "*"),
			filepath.Join(s.root, "scripts/java/peer/Pairs.java"), name)
		cmd.Stderr = os.Stderr
		in, err := cmd.StdinPipe()
		if err != nil {
			return err
		}
		out, err := cmd.StdoutPipe()
		if err != nil {
			return err
		}
		for _, side := range s.sides() {
			cmd.Args = append(cmd.Args, side.name, strings.Join(side.nameServers, ";"))
			side.consumers = append(side.consumers, name)
			for _, kind := range []string{"sync", "async"} {
				side.producers[name+"-"+kind] = func(topic, key string, bytes int) {
					fmt.Fprintln(in, side.name, kind, topic, key, bytes)
				}
			}
		}
		if err := cmd.Start(); err != nil {
			return err
		}
		started := make(chan error, 2)
		starts = append(starts, started)
		go s.readJava(name, out, started)
	}
	var err error
	for _, started := range starts {
		err = errors.Join(err, <-started)
	}
	return err
}

func (s *site) readJava(name string, out io.Reader, started chan<- error) {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var event, sideName, key string
		_, _ = fmt.Sscan(lines.Text(), &event, &sideName, &key) // Other lines are the client's log.
		side := s.direct
		if sideName == s.gateway.name {
			side = s.gateway
		}
		switch event {
		case "started":
			started <- nil
		case "received":
			side.received(name, key)
		case "sent":
			side.ended(key, nil)
		case "failed":
			side.ended(key, errors.New(lines.Text()))
		}
	}
	started <- fmt.Errorf("%s has ended", name)
}
