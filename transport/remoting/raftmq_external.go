package remoting

// ExternalField marks a request that came in at an external port. A node adds it, so that the leader to which it
// forwards the request answers with the addresses of that side too.
const ExternalField = "raftmqExternal"

// RequestAdvertise changes the external address of the node that is asked, until its process ends; body and answer are
// an Advertisement.
const RequestAdvertise int32 = 9110

// Advertisement is the body and the answer of RequestAdvertise.
type Advertisement struct {
	NodeID  string `json:"nodeId,omitempty"` // only in the answer
	Address string `json:"address"`
}

// IsExternal reports whether the request came in at an external port, of this node or of one that has forwarded it.
func (c *Command) IsExternal() bool { return c.Get(ExternalField) != nil }
