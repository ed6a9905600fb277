package main

import (
	"bufio"
	"context"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"raftmq/jepsen/cluster"
)

// faultTime is for how long after a fault sends may fail: an election, and two periods of the clients' routes.
const faultTime = 75 * time.Second

// startNodes starts three nodes that hold no election only because the machine is busy.
func (s *site) startNodes(flags ...string) {
	var err error
	s.nodes, err = cluster.New(cluster.Config{
		Dir:     filepath.Join(s.work, "nodes"),
		Binary:  s.raftmq,
		Network: s.network,
		Flags: append([]string{"--cluster-name=Raft",
			"--mapped-file-size-commit-log=64MiB", "--max-hash-slot-num=50000", "--max-index-num=2000000",
			"--transaction-check-interval=5s", "--raft-heartbeat-timeout=4s", "--raft-election-timeout=4s"}, flags...),
	})
	s.must(err)
	s.atEnd(func() { _ = s.nodes.Close() })
	for _, n := range s.nodes.Nodes() {
		n.Flags = []string{"--register-with", strings.Join(s.host.nameServers, ";")}
		if _, err := os.Stat("security"); err == nil {
			n.Flags = append(n.Flags, "--security-dir", filepath.Join(s.work, "security", n.ID))
		}
	}
	s.must(s.nodes.StartAll())
	s.env = append(s.env, "RAFTMQ_NAME_SERVERS="+s.ownAddresses())
	s.awaitRegistered()
}

func (s *site) ownAddresses() string { return strings.Join(s.nodes.ClientAddrs(), ";") }

func (s *site) awaitRegistered() {
	for _, nameServer := range s.host.nameServers {
		s.await(func() error {
			brokers := s.route(nameServer, ownBroker).BrokerDatas
			return unless(len(brokers) == 1 && len(brokers[0].BrokerAddrs) == 3, "%s lists %v", nameServer, brokers)
		})
	}
}

func (s *site) leader() *cluster.Node {
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	n, err := s.nodes.Leader(ctx)
	s.must(err)
	return n
}

// killLeader starts the node again when another node leads.
func (s *site) killLeader() {
	n := s.leader()
	log.Printf("killing the leader %s", n.ID)
	s.ledger.excuse(movedTopics, time.Now(), time.Now().Add(faultTime))
	s.must(n.Kill())
	s.leader()
	s.must(n.Start())
}

// cue is something to do when a command first prints a text.
type cue struct {
	text string
	do   func(command *os.Process)
}

// These texts are in the progress of topic move.
const (
	whenShown    = "waiting for consumers to find"
	whenClosed   = "waiting for producers to"
	whenSwitched = "sends go to"
)

func at(text string, do func()) cue { return cue{text, func(*os.Process) { do() }} }

func killAt(text string) cue {
	return cue{text, func(command *os.Process) { _ = command.Kill() }}
}

// try runs a raftmq command, and returns all that it has printed.
func (s *site) try(line string, cues ...cue) (string, error) {
	log.Print("$ raftmq ", line)
	cmd := exec.Command(s.raftmq, strings.Fields(line)...)
	cmd.Env = append([]string{"HOME=" + s.work}, s.env...)
	output, err := cmd.StdoutPipe()
	s.must(err)
	cmd.Stderr = cmd.Stdout
	s.must(cmd.Start())
	s.atEnd(func() { _ = cmd.Process.Kill() })
	said := ""
	for lines := bufio.NewScanner(output); lines.Scan(); {
		text := lines.Text()
		log.Print("  ", text)
		if topic, _, paused := strings.Cut(text, ": sends are paused"); paused {
			s.ledger.pause(topic)
		}
		for _, c := range cues {
			if strings.Contains(text, c.text) && !strings.Contains(said, c.text) {
				c.do(cmd.Process)
			}
		}
		said += text + "\n"
	}
	err = cmd.Wait()
	for _, c := range cues {
		s.expect(strings.Contains(said, c.text), "raftmq %s has never printed %q", line, c.text)
	}
	if err == nil && strings.Contains(line, "--pause") {
		s.ledger.resume()
	}
	return said, err
}

func (s *site) run(line string, cues ...cue) string {
	said, err := s.try(line, cues...)
	s.must(err)
	return said
}

// refused runs a command that must fail, and name a reason.
func (s *site) refused(line, reason string) {
	said, err := s.try(line)
	s.expect(err != nil && strings.Contains(said, reason), "raftmq %s was not refused with %q", line, reason)
}

// awaitOutput repeats a command until it prints a text.
func (s *site) awaitOutput(line, text string) {
	s.await(func() error {
		said, _ := s.try(line) // The status fails while something is wrong.
		if !strings.Contains(said, text) {
			time.Sleep(5 * time.Second)
		}
		return unless(strings.Contains(said, text), "raftmq %s does not print %q", line, text)
	})
}
