package remoting

import "fmt"

// IsOwn reports whether a request code is RaftMQ's own: for operators, and answered by a node whatever state it is in.
func IsOwn(code int32) bool { return code > 9000 && code < 10000 }

// NameOwnRequest gives RequestCodeName the name of an operation. Only package api calls it, during its initialization.
func NameOwnRequest(code int32, name string) {
	if !IsOwn(code) {
		panic(fmt.Sprintf("remoting: the code of %s is %d, and must be from 9001 to 9999", name, code))
	}
	if other, taken := requestNames[code]; taken {
		panic(fmt.Sprintf("remoting: %s and %s both have the code %d", other, name, code))
	}
	requestNames[code] = name
}

// Package api declares the requests of operators. The codes here are those of requests between nodes whose bodies are
// not JSON, or are private to one package.

// Requests that reach a client through the node that it is connected to.
const (
	// RequestForwardReply has a node hand a reply to the requester that it is connected to: ext and
	// body are those of PUSH_REPLY_MESSAGE_TO_CLIENT, and ForwardClientField names the client.
	// Answered 206 by a node that does not know it.
	RequestForwardReply int32 = 9040
	// RequestForwardToClient has a node forward a request to a client that is connected to it: ext and
	// body are the request's, ForwardCodeField its code, ForwardGroupField the group and
	// ForwardClientField the client in it ("": any). CHECK_TRANSACTION_STATE to producers and
	// RESET_CONSUMER_CLIENT_OFFSET to consumers are answered when they are sent,
	// GET_CONSUMER_STATUS_FROM_CLIENT as the consumer answers; no others are forwarded. Answered
	// 206 by a node without such a client.
	RequestForwardToClient int32 = 9041
)

// RequestHistorySample asks the leader for its newest figures (package history).
const RequestHistorySample int32 = 9100

// RequestStandbyHosts tells the leader which hosts are connected to a node's standby port. The body is a JSON list of
// IP addresses.
const RequestStandbyHosts int32 = 9045

// RequestServedOffsets is sent only by leaders of release 0.5, to ask which offsets a node has given to a consumer
// group. No node serves it, and such a leader then accepts the consumer's offset.
const RequestServedOffsets int32 = 9046

// RequestForwardedCall carries a gRPC call from the node that has the client to the leader. The body of the request
// and of its answer mean nothing to remoting. Answer 14 says that the node does not lead and has done nothing.
const RequestForwardedCall int32 = 9080

// Requests between broker groups, whose bodies only package directory knows. Leader.
const (
	// RequestListing waits until the group's listing differs from a copy, and returns the differences.
	RequestListing int32 = 9200
	// RequestJoinCluster asks the home group to admit a broker group.
	RequestJoinCluster int32 = 9201
	// RequestQuotaReport asks what a broker group uses of each quota.
	RequestQuotaReport int32 = 9202
)
