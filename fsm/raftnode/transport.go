package raftnode

import (
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	// pooledConnections is how many idle connections to each peer the transport keeps.
	pooledConnections = 3
	// repeatVotesFor is how long a failed request for a vote is repeated. Raft itself asks again soon afterwards.
	repeatVotesFor = time.Second
)

// Transport is raft's network transport. It repeats the requests of an election that a closed connection has failed.
//
// A follower calls nobody, so its pool keeps the connections to a peer that has restarted since. Each of them fails one
// request, and Raft would make the next request only after an election timeout.
type Transport struct{ *raft.NetworkTransport }

// NewTransport returns a transport without pipelining: with more than one RPC in flight a
// follower's short store fault can stop replication to it for good (F91).
func NewTransport(stream raft.StreamLayer, logger hclog.Logger) *Transport {
	return &Transport{raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:          stream,
		MaxPool:         pooledConnections,
		MaxRPCsInFlight: 1,
		Timeout:         10 * time.Second,
		Logger:          logger,
	})}
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return tryEachConnection(func() error { return t.NetworkTransport.RequestPreVote(id, target, args, resp) })
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(
	id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	return tryEachConnection(func() error { return t.NetworkTransport.RequestVote(id, target, args, resp) })
}

// tryEachConnection repeats a failing request until it has had a new connection. The library does not say whether an
// error has come from a pooled connection.
func tryEachConnection(request func() error) error {
	began := time.Now()
	err := request()
	for tried := 0; err != nil && tried < pooledConnections && time.Since(began) < repeatVotesFor; tried++ {
		err = request()
	}
	return err
}
