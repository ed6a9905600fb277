package api

// GetGuest returns what a move between RocketMQ and this cluster must know of a node besides its status.
var GetGuest = declare(Operation[Empty, Guest]{
	Code:            9230,
	Name:            "GUEST",
	ServedBy:        AskedNode,
	For:             Administrators,
	WhileCatchingUp: true,
})

// Guest is the response to GetGuest.
type Guest struct {
	Security      SecurityModes  `json:"security"`
	DirectClients []DirectClient `json:"directClients,omitempty"`
}

// DirectClient is an application that gets a topic's route from this cluster, and so cannot see RocketMQ's shares.
type DirectClient struct {
	Topic string `json:"topic"`
	Host  string `json:"host"`
}

// Registration is a node's state at one name server of RocketMQ.
type Registration struct {
	NameServer string `json:"nameServer"`
	// Listed says that the name server has the node's address.
	Listed  bool   `json:"listed"`
	Problem string `json:"problem,omitempty"`
}
