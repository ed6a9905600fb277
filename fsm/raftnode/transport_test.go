package raftnode

import (
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// selfDialer is a raft.StreamLayer whose connections all lead to itself.
type selfDialer struct {
	dialed chan net.Conn
	mu     sync.Mutex
	served []net.Conn
}

func (s *selfDialer) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	client, server := net.Pipe()
	s.dialed <- server
	s.mu.Lock()
	defer s.mu.Unlock()
	s.served = append(s.served, server)
	return client, nil
}

func (s *selfDialer) Accept() (net.Conn, error) {
	if conn, open := <-s.dialed; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (s *selfDialer) Addr() net.Addr { return &net.TCPAddr{} }

func (s *selfDialer) restart() {
	for _, conn := range s.served {
		_ = conn.Close()
	}
}

func (s *selfDialer) Close() error {
	s.restart()
	close(s.dialed)
	return nil
}

func TestElectionReachesAVoterThatHasRestarted(t *testing.T) {
	for name, ask := range map[string]func(*Transport) error{
		"pre-vote": func(tr *Transport) error {
			return tr.RequestPreVote("b", "b", &raft.RequestPreVoteRequest{}, &raft.RequestPreVoteResponse{})
		},
		"vote": func(tr *Transport) error {
			return tr.RequestVote("b", "b", &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{})
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			voter := &selfDialer{dialed: make(chan net.Conn)}
			transport := NewTransport(voter, hclog.NewNullLogger())
			defer transport.Close()
			askAtOnce := func(requests int) {
				results := make(chan error, requests)
				for range requests {
					go func() { results <- ask(transport) }()
				}
				synctest.Wait()
				if len(results) > 0 {
					t.Fatalf("a %s has not reached the voter: %v", name, <-results)
				}
				for range requests {
					rpc := <-transport.Consumer()
					rpc.Respond(&raft.RequestVoteResponse{}, nil)
					if err := <-results; err != nil {
						t.Fatal(err)
					}
				}
			}
			askAtOnce(pooledConnections)
			voter.restart()
			askAtOnce(1)
		})
	}
}
