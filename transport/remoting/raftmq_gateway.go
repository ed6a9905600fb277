package remoting

import (
	"encoding/json"
	"fmt"
	"net/netip"
)

// The requests of "raftmq gateway". They concern the connection on which they are sent, so no node forwards them, and
// they need no user. transport/gateway/DESIGN.md describes the protocol.
const (
	// RequestGatewayWatch subscribes its connection to the node's GatewayView. The first response has the view, and
	// the node sends each change as a one-way request with this code. A later request gets an empty response.
	RequestGatewayWatch int32 = 9220
	// RequestGatewayHello begins a connection that carries the requests of one client. Its body is a GatewayHello.
	// The leader responds with a GatewayWelcome, and any other node with SERVICE_NOT_AVAILABLE.
	RequestGatewayHello int32 = 9221
	// RequestGatewayProgress is a one-way request to a client. It says that more of a large response has arrived.
	RequestGatewayProgress int32 = 9222
)

// FlagWantsProgress is a bit of Command.Flag that asks a gateway for RequestGatewayProgress on this connection.
const FlagWantsProgress int32 = 1 << 17

// FlagRepeated marks a request that a gateway has already sent on another connection. It is a bit of Command.Flag,
// because the client's signature covers all ext fields.
const FlagRepeated int32 = 1 << 16

// FlagPipelined is a bit of Command.Flag in the first RequestGatewayHello of a session. It says that the client's
// requests follow at once. The node responds before it reads them, and discards them if it refuses the connection.
const FlagPipelined int32 = 1 << 18

// GatewayField is in a response with a route that names the ports of a gateway.
const GatewayField = "raftmqGateway"

// LeaseField is in a gateway's response to LOCK_BATCH_MQ if every later leader will know the locks. It has the
// milliseconds for which no other client can get those queues.
const LeaseField = "raftmqLeaseMillis"

// GatewayView is what a node tells gateways about its cluster. All addresses are client addresses, of the side at
// which the gateway has connected.
type GatewayView struct {
	// ClusterID is empty while the node belongs to no cluster.
	ClusterID string `json:"clusterId"`
	// Home names the home broker group, and Nodes has the addresses of each broker group.
	Home  string              `json:"home"`
	Nodes map[string][]string `json:"nodes"`

	// The remaining fields describe the node's own broker group.
	BrokerGroup string `json:"brokerGroup"`
	Generation  uint64 `json:"generation"`
	Term        uint64 `json:"term"`
	// Leader is the leader's address, or empty if the node knows no leader.
	Leader string `json:"leader,omitempty"`
	// Leads says that this node is the leader and takes writes.
	Leads bool `json:"leads,omitempty"`
	// Pipelining says that this node knows FlagPipelined. Nodes of release 0.5 do not.
	Pipelining bool `json:"pipelining,omitempty"`
}

// GatewayHello is the body of RequestGatewayHello.
type GatewayHello struct {
	// ClusterID and BrokerGroup say where the gateway wants to be.
	ClusterID   string `json:"clusterId"`
	BrokerGroup string `json:"brokerGroup"`
	// Session is a random name for the client's connection to the gateway.
	Session string `json:"session"`
	// Address is where the client has reached the gateway.
	Address netip.AddrPort `json:"address"`
	// ClientPort is the port for the born host, which is the same throughout a session. With 0 the node chooses it.
	ClientPort uint16 `json:"clientPort,omitempty"`
	// UnansweredFrom is the physical offset from which on the leader looks for the first copies of repeated sends.
	UnansweredFrom int64 `json:"unansweredFrom,omitempty"`
	// Term is the only term in which the node may accept a request with FlagPipelined.
	Term uint64 `json:"term,omitempty"`
}

// maxGatewayHello bounds a body that nodes decode for anybody.
const maxGatewayHello = 1 << 10

// Decode reads h from body.
func (h *GatewayHello) Decode(body []byte) error {
	if len(body) > maxGatewayHello {
		return fmt.Errorf("the gateway's first request has %d bytes, allowed are %d", len(body), maxGatewayHello)
	}
	return json.Unmarshal(body, h)
}

// GatewayWelcome is the response to RequestGatewayHello.
type GatewayWelcome struct {
	// Term is the only term in which the node stores the sends of this connection.
	Term uint64 `json:"term"`
	// ClientPort is the port that the born host of the client's messages has.
	ClientPort uint16 `json:"clientPort"`
	// LogEnd is the physical offset at which the node's log ends. Nodes of release 0.5 do not send it.
	LogEnd *int64 `json:"logEnd,omitempty"`
}
