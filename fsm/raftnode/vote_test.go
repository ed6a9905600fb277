package raftnode

import (
	"testing"

	"github.com/hashicorp/raft"
)

// n4 became a voter while this node was down, and the two nodes are the majority that is left. An unknown candidate
// without a newer log can only be a removed member, which must not even raise the term.
func TestVoteForANodeThatWasAddedUnseen(t *testing.T) {
	const ownTerm, candidateTerm = 2, 4
	for name, fill := range map[string]func(*scripted){
		"log":      func(s *scripted) { s.store("n2", ownTerm, snapshotAt{1, 1}, 0, entries(2, ownTerm, ownTerm)) },
		"snapshot": func(s *scripted) { s.install("n2", ownTerm, snapshotAt{3, ownTerm}) },
	} {
		t.Run(name, func(t *testing.T) {
			for last, want := range map[snapshotAt]bool{
				{9, 1}: false, {2, 2}: false, {3, 2}: false, {4, 2}: true, {3, 3}: true,
			} {
				s := startScripted(t, nil)
				fill(s)
				s.restart(func() {}) // It no longer hears the leader.
				added := s.header("n3")
				added.ID = []byte("n4")
				var preVote raft.RequestPreVoteResponse
				req := &raft.RequestPreVoteRequest{RPCHeader: added, Term: candidateTerm}
				req.LastLogIndex, req.LastLogTerm = last.index, last.term
				err := s.peers["n3"].RequestPreVote("n1", raft.ServerAddress(s.addrs[0]), req, &preVote)
				if err != nil {
					t.Fatal(err)
				}
				if got := s.vote(added, candidateTerm, last); got != want || preVote.Granted != want {
					t.Errorf("its log ends with %+v: pre-vote %v, vote %v, want %v", last, preVote.Granted, got, want)
				}
				if term := s.node().term(); !want && term != ownTerm {
					t.Errorf("its log ends with %+v, and it has raised the term to %d", last, term)
				}
			}
		})
	}
}
