package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/raftlog"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// scripted is one real node, n1, whose peers n2 and n3 are played by the test over real connections.
// Its timeouts are so long that it does nothing by itself.
type scripted struct {
	*testCluster
	t       *testing.T
	peers   map[string]*Transport
	servers []Server
}

func startScripted(t *testing.T, change func(c *Config, servers []Server)) *scripted {
	t.Helper()
	l, dir := loopback{}.listen(t, ""), t.TempDir()
	snaps, err := raft.NewFileSnapshotStoreWithLogger(filepath.Join(dir, "snapshots"), 2, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	s := &scripted{t: t, peers: map[string]*Transport{}}
	s.servers = []Server{{ID: "n1", RaftAddr: l.Addr().String()}}
	for _, id := range []string{"n2", "n3"} {
		peer := NewTransport(loopback{}.listen(t, ""), hclog.NewNullLogger())
		t.Cleanup(func() { _ = peer.Close() })
		s.peers[id], s.servers = peer, append(s.servers, Server{ID: id, RaftAddr: string(peer.LocalAddr())})
	}
	cfg := Config{
		NodeID:           "n1",
		Log:              raftlog.Config{Dir: filepath.Join(dir, "raft")},
		Snapshots:        snaps,
		HeartbeatTimeout: time.Hour,
		DiskStallTimeout: -1,
		commitTimeout:    time.Hour,
	}
	if change != nil {
		change(&cfg, s.servers)
	}
	complete(&cfg)
	_ = l.Close()
	s.testCluster = &testCluster{
		network: loopback{},
		nodes:   make([]*Node, 1),
		fsms:    make([]*logFSM, 1),
		configs: []Config{cfg},
		addrs:   []string{l.Addr().String()},
	}
	s.reopen(t, 0)
	t.Cleanup(func() {
		for _, peer := range s.peers { // ends the node's calls that the script has not answered
			peer.CloseStreams()
			_ = peer.Close()
		}
		_ = s.node().Close()
	})
	if err := s.node().Bootstrap(s.servers); err != nil { // entry 1, of term 1
		t.Fatal(err)
	}
	return s
}

func (s *scripted) node() *Node { return s.nodes[0] }

// restart closes the node, calls between, and starts it again. The time in which it refuses votes is over at once.
func (s *scripted) restart(between func()) {
	s.t.Helper()
	if err := s.node().Close(); err != nil {
		s.t.Fatal(err)
	}
	between()
	var now time.Duration
	s.configs[0].SinceBoot = func() time.Duration { now += 2 * time.Hour; return now }
	s.reopen(s.t, 0)
	for _, peer := range s.peers {
		peer.CloseStreams()
	}
}

func (s *scripted) header(from string) raft.RPCHeader {
	return raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax,
		ID:              []byte(from),
		Addr:            []byte(s.peers[from].LocalAddr()),
	}
}

// entries are commands from an index on, with the given terms. The data of each is "index/term".
func entries(first uint64, terms ...uint64) (out []*raft.Log) {
	for i, term := range terms {
		index := first + uint64(i)
		out = append(out, &raft.Log{Index: index, Term: term, Data: fmt.Appendf(nil, "%d/%d", index, term)})
	}
	return out
}

// send sends entries, or a heartbeat if the request has only a term.
func (s *scripted) send(from string, req raft.AppendEntriesRequest) (resp raft.AppendEntriesResponse) {
	req.RPCHeader = s.header(from)
	if err := s.peers[from].AppendEntries("n1", raft.ServerAddress(s.addrs[0]), &req, &resp); err != nil {
		s.t.Errorf("entries from %s: %v", from, err)
	}
	return resp
}

// store sends entries that must be accepted.
func (s *scripted) store(from string, term uint64, prev snapshotAt, commit uint64, logs []*raft.Log) {
	s.t.Helper()
	resp := s.send(from, raft.AppendEntriesRequest{
		Term:              term,
		PrevLogEntry:      prev.index,
		PrevLogTerm:       prev.term,
		Entries:           logs,
		LeaderCommitIndex: commit,
	})
	if !resp.Success {
		s.t.Fatalf("%d entries behind %+v in term %d are refused: %+v", len(logs), prev, term, resp)
	}
}

func (s *scripted) vote(header raft.RPCHeader, term uint64, last snapshotAt) bool {
	var resp raft.RequestVoteResponse
	req := &raft.RequestVoteRequest{RPCHeader: header, Term: term, LastLogIndex: last.index, LastLogTerm: last.term}
	if err := s.peers["n2"].RequestVote("n1", raft.ServerAddress(s.addrs[0]), req, &resp); err != nil {
		s.t.Errorf("vote for %s: %v", header.ID, err)
	}
	return resp.Granted
}

func (s *scripted) configuration() (c raft.Configuration) {
	for _, server := range s.servers {
		c.Servers = append(c.Servers,
			raft.Server{ID: raft.ServerID(server.ID), Address: raft.ServerAddress(server.RaftAddr)})
	}
	return c
}

func (s *scripted) install(from string, term uint64, at snapshotAt) {
	s.t.Helper()
	var resp raft.InstallSnapshotResponse
	req := &raft.InstallSnapshotRequest{
		RPCHeader:          s.header(from),
		SnapshotVersion:    raft.SnapshotVersionMax,
		Term:               term,
		LastLogIndex:       at.index,
		LastLogTerm:        at.term,
		Configuration:      raft.EncodeConfiguration(s.configuration()),
		ConfigurationIndex: 1,
	}
	var err error
	eventually(s.t, "the node takes the snapshot", func() bool { // A slow node asks the leader to try again.
		err = s.peers[from].InstallSnapshot("n1", raft.ServerAddress(s.addrs[0]), req, &resp, bytes.NewReader(nil))
		return err == nil || !strings.Contains(err.Error(), ErrNotYet.Error())
	})
	if err != nil || !resp.Success {
		s.t.Fatalf("snapshot at %+v: %+v, %v", at, resp, err)
	}
}

// elect makes the node the leader of term 2. The peers vote for it, and answer is called for each of
// its requests with entries; false leaves the request without an answer.
func (s *scripted) elect(answer func(peer string, req *raft.AppendEntriesRequest) bool) {
	s.t.Helper()
	for id, peer := range s.peers {
		go func() {
			for {
				select {
				case rpc := <-peer.Consumer():
					head := s.header(id)
					switch req := rpc.Command.(type) {
					case *raft.RequestVoteRequest:
						rpc.Respond(&raft.RequestVoteResponse{RPCHeader: head, Term: req.Term, Granted: true}, nil)
					case *raft.AppendEntriesRequest:
						if answer == nil || answer(id, req) {
							resp := &raft.AppendEntriesResponse{RPCHeader: head, Term: req.Term, Success: true}
							rpc.Respond(resp, nil)
						}
					default:
						rpc.Respond(nil, errors.New("not in the script"))
					}
				case <-s.t.Context().Done():
					return
				}
			}
		}()
	}
	s.takeOver(1)
}

// takeOver has the node campaign as the choice of the leader of a term, and waits until it takes writes.
func (s *scripted) takeOver(term uint64) {
	s.t.Helper()
	request := nameTerm(&raft.TimeoutNowRequest{RPCHeader: s.header("n2")}, term)
	if err := s.peers["n2"].TimeoutNow("n1", raft.ServerAddress(s.addrs[0]), request,
		&raft.TimeoutNowResponse{}); err != nil {
		s.t.Fatal(err)
	}
	eventually(s.t, "the node leads", func() bool { st := s.node().State(); return st.Ready && st.Term == term+1 })
}

// expectApplied waits until the state machine has as many commands as are given, and compares them.
func (s *scripted) expectApplied(want ...string) {
	s.t.Helper()
	var got []string
	eventually(s.t, fmt.Sprint(want, " are applied"), func() bool {
		f := s.fsms[0]
		f.mu.Lock()
		defer f.mu.Unlock()
		got = nil
		for _, e := range f.entries {
			got = append(got, string(e))
		}
		return len(got) >= len(want)
	})
	if !slices.Equal(got, want) {
		s.t.Errorf("applied %v, want %v", got, want)
	}
}
