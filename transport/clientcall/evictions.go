package clientcall

import (
	"encoding/json"
	"slices"

	"raftmq/transport/remoting"
)

// forwardEvictions is the code inside a RequestForwardToClient whose body is a JSON list of evictions.
const forwardEvictions = 9280

// Eviction tells a member of an exclusive consumer group that a lite topic belongs to another member.
type Eviction struct {
	User      string `json:"user,omitempty"`
	Client    string `json:"client"`
	LiteTopic string `json:"liteTopic"`
}

// OnEvictions sets the function that tells this node's clients. That function must not wait for them.
func (c *Calls) OnEvictions(tell func([]Eviction)) { c.tellEvicted.Store(&tell) }

// Evict gives evictions to all nodes of the cluster, because any node may have a gRPC client's stream. It waits briefly
// for them, and repeats nothing.
func (c *Calls) Evict(evictions []Eviction) {
	body, _ := json.Marshal(evictions) // They have only texts.
	c.evictHere(body)
	nodes := c.cfg.Nodes()
	if c.cfg.Tables.Directory().Several() {
		nodes = slices.Concat(nodes, c.cfg.OtherGroups())
	}
	c.askThese(nodes, askWhere, wrap("", "", &remoting.Command{Code: forwardEvictions, Body: body}), false)
}

func (c *Calls) evictHere(body []byte) (told bool) {
	var evictions []Eviction
	err := json.Unmarshal(body, &evictions)
	tell := c.tellEvicted.Load()
	if err != nil || tell == nil {
		return false
	}
	(*tell)(evictions)
	return true
}
