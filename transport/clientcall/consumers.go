package clientcall

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftmq/membership/clients"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// askOffsets is how long a consumer may take to report its offsets.
const askOffsets = 5 * time.Second

// Group is a consumer group with the members that were found. Without a member, only Name is set.
type Group struct {
	Name string
	remoting.ConsumerConnections
	Members []Member // in the order of ConnectionSet
	calls   *Calls
}

// Member is a consumer on this or another node.
type Member struct {
	remoting.Connection
	Client clients.Client // if it is connected to this node
	Node   string         // otherwise, the address of its node
	group  *Group
}

// ConnectionOf returns a client's connection as tools see it.
func ConnectionOf(c clients.Client) remoting.Connection {
	return remoting.Connection{
		ClientAddr: c.Conn.RemoteAddr().String(),
		ClientID:   c.ID,
		Language:   remoting.LanguageName(c.Language),
		Version:    c.Version,
	}
}

// Group returns a group with the members that are connected to this node.
func (c *Calls) Group(name string) *Group {
	g := &Group{Name: name, calls: c}
	info, _ := c.cfg.Clients.Consumer(name)
	g.ConsumeFromWhere, g.ConsumeType, g.MessageModel = info.FromWhere, info.Type, info.Model
	g.SubscriptionTable = map[string]remoting.SubscriptionData{}
	for _, s := range info.Subscriptions {
		g.SubscriptionTable[s.Topic] = remoting.SubscriptionData{
			ClassFilterMode: s.ClassFilter,
			CodeSet:         s.Codes,
			ExpressionType:  s.ExpressionType,
			SubString:       s.SubString,
			SubVersion:      s.Version,
			TagsSet:         s.Tags,
			Topic:           s.Topic,
		}
	}
	for _, m := range info.Members {
		g.add(Member{Connection: ConnectionOf(m), Client: m})
	}
	return g
}

func (g *Group) add(m Member) {
	m.group = g
	g.Members, g.ConnectionSet = append(g.Members, m), append(g.ConnectionSet, m.Connection)
}

// AddOtherNodes asks the other nodes, and adds the members that only they know, in the order of their ids. If this node
// knows no member, the group is as another node describes it.
func (g *Group) AddOtherNodes() {
	var found []Member
	known := map[string]bool{}
	for _, m := range g.Members {
		known[m.ClientID] = true
	}
	for _, a := range g.calls.AskNodes(askWhere, remoting.RequestGetConsumerConnectionList, "consumerGroup", g.Name) {
		var theirs remoting.ConsumerConnections
		if json.Unmarshal(a.Body, &theirs) != nil {
			continue
		}
		for _, c := range theirs.ConnectionSet {
			if !known[c.ClientID] {
				known[c.ClientID], found = true, append(found, Member{Connection: c, Node: a.Addr})
			}
		}
		if theirs.ConnectionSet = nil; len(g.Members) == 0 {
			g.ConsumerConnections = theirs
		}
	}
	slices.SortFunc(found, func(a, b Member) int { return cmp.Compare(a.ClientID, b.ClientID) })
	for _, m := range found {
		g.add(m)
	}
}

// Member returns the first member with a client id.
func (g *Group) Member(id string) (Member, bool) {
	if i := slices.IndexFunc(g.Members, func(m Member) bool { return m.ClientID == id }); i >= 0 {
		return g.Members[i], true
	}
	return Member{}, false
}

// ResetOffsets tells the member the offsets at which it continues in a topic.
func (m Member) ResetOffsets(topic string, offsets *remoting.OffsetTable) {
	c, group := m.group.calls, m.group.Name
	cmd := &remoting.Command{Code: remoting.RequestResetConsumerClientOffset, Body: offsets.Encode()}
	if m.Language == remoting.LanguageName(remoting.LanguageCPP) {
		cmd.Body = (&remoting.ResetOffsetForC{OffsetTable: offsets.OffsetTable}).Encode()
	}
	(&remoting.ResetOffsetHeader{Topic: topic, Group: group, QueueID: -1, Offset: -1}).Encode(cmd)
	ctx, cancel := context.WithTimeout(c.cfg.Leader.Context(), leader.Patience)
	defer cancel()
	var err error
	var resp *remoting.Command
	if m.Node == "" {
		err = tell(m.Client, cmd)
	} else if resp, err = c.cfg.Ask(ctx, m.Node, wrap(group, m.ClientID, cmd)); err == nil && resp.Code != 0 {
		err = errors.New(resp.Remark)
	}
	if err != nil {
		c.cfg.Logger.Warn("could not notify a consumer of its new offsets", "group", group, "client", m.ClientID,
			"node", m.Node, "error", err)
	}
}

// Offsets asks the member for its offsets in a topic. It returns false if the member gives no readable answer.
func (m Member) Offsets(topic string) ([]remoting.QueueOffset, bool) {
	ask := request(remoting.RequestGetConsumerStatusFromClient, "topic", topic, "group", m.group.Name)
	if m.Node != "" {
		ask = wrap(m.group.Name, m.ClientID, ask)
	}
	var offsets remoting.ClientOffsets
	resp := m.ask(askOffsets, ask)
	ok := resp.Code == remoting.ResponseSuccess && len(resp.Body) > 0 && offsets.Decode(resp.Body) == nil
	return offsets.MessageQueueTable, ok
}

// Forward sends a tool's request to the member, and returns its answer or one that says why there is none. For a member
// on another node, that node serves the request as if the tool had sent it there.
func (m Member) Forward(cmd *remoting.Command) *remoting.Command {
	if m.Node != "" {
		return m.ask(askClient+askWhere, leader.Forward(cmd))
	}
	return m.ask(askClient, &remoting.Command{Code: cmd.Code, Ext: forClient(cmd.Ext), Body: cmd.Body})
}

// ask sends a request to the member or to its node. It removes the signature that a Go client gives its answers.
func (m Member) ask(limit time.Duration, cmd *remoting.Command) (resp *remoting.Command) {
	c := m.group.calls
	ctx, cancel := context.WithTimeout(c.cfg.Leader.Context(), limit)
	defer cancel()
	var err error
	if m.Node == "" {
		resp, err = invoke(ctx, m.Client, cmd)
	} else {
		resp, err = c.cfg.Ask(ctx, m.Node, cmd)
	}
	if err == nil {
		resp.Ext = forClient(resp.Ext)
		return resp
	}
	code, format := remoting.ResponseSystemError, "invoke consumer <%s> <%s> Exception: %v"
	if errors.Is(err, context.DeadlineExceeded) {
		code, format = remoting.ResponseConsumeMsgTimeout, "consumer <%s> <%s> Timeout: %v"
	}
	return &remoting.Command{Code: code, Remark: fmt.Sprintf(format, m.group.Name, m.ClientID, err)}
}

// OtherConsumerIDs returns the client ids of a group's consumers that other nodes know. When a member joins, hundreds
// of members may ask for them at once.
func (c *Calls) OtherConsumerIDs(group string) []string {
	return c.consumerIDs.get(group, func() (ids []string) {
		for _, a := range c.AskNodes(askWhere, remoting.RequestGetConsumerListByGroup, "consumerGroup", group) {
			var list remoting.ConsumerList
			if list.Decode(a.Body) == nil {
				ids = append(ids, list.ConsumerIDList...)
			}
		}
		return ids
	})
}
