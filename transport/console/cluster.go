package console

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/client"
	"raftmq/transport/survey"
)

var clusterRoutes = []route{
	get("/v1/cluster", "getCluster", overview, (*Console).cluster,
		"Show the nodes and the problems of the cluster, also without a leader"),
	post("/v1/cluster/transfer", "transferLeadership", operate, (*Console).transfer,
		"Make another node the leader of its broker group"),
	get("/v1/history", "getHistory", overview, (*Console).history, "Get the figures of the last hour or day"),
}

// statusTime is how long a node may take to send its status. It is below electionTime: this page needs no leader.
const statusTime = 1500 * time.Millisecond

type clusterStatus struct {
	Leader   string        `json:"leader"` // of this node's broker group; "" if none takes writes
	Nodes    []survey.Node `json:"nodes"`
	Problems []string      `json:"problems"`
	// Groups are the consumer groups in trouble. They are missing without a leader.
	Groups *survey.Groups `json:"groups,omitempty"`
	// Unprotected names the nodes without access control, in a sentence.
	Unprotected string `json:"unprotected,omitempty"`
	// BrokerGroups is set if there are several. Each node names its own.
	BrokerGroups []brokerGroup `json:"brokerGroups,omitempty"`
}

type brokerGroup struct {
	Name   string `json:"name"`
	Leader string `json:"leader"`
}

func (c *Console) cluster(ctx context.Context, r *request, _ none) (clusterStatus, error) {
	if user := r.caller.user; user != nil && !user.MayCluster(auth.Get) { // else all nodes would seem to be silent
		return clusterStatus{}, refuse(http.StatusForbidden, "access control: user %s may not see the cluster",
			r.caller.name)
	}
	nodes := survey.Ask(ctx, []string{c.cfg.ClientAddr}, statusTime, true)
	if survey.FirstAnswer(nodes) == nil {
		return clusterStatus{}, refuse(http.StatusServiceUnavailable,
			"node %s gets no answer at its own client address %s (%s): "+
				"if it is not starting or stopping, check --client-advertise", c.cfg.NodeID, c.cfg.ClientAddr,
			nodes[0].Error)
	}
	answer := clusterStatus{
		Groups:      survey.AskGroups(ctx, nodes, statusTime),
		Nodes:       nodes,
		Problems:    survey.Problems(nodes),
		Unprotected: strings.TrimSpace(survey.UnprotectedText(nodes)),
	}
	for _, g := range survey.Split(nodes) {
		leader := ""
		if s := survey.Leader(g.Nodes); s != nil {
			leader = s.NodeID
		}
		if g.Name != "" {
			answer.BrokerGroups = append(answer.BrokerGroups, brokerGroup{g.Name, leader})
		}
		if g.Name == "" || g.Has(c.cfg.NodeID) {
			answer.Leader = leader
		}
	}
	return answer, nil
}

func (c *Console) transfer(ctx context.Context, r *request, body api.TransferRequest) (api.TransferAnswer, error) {
	var answer api.TransferAnswer
	err := client.Operate(ctx, c.groupOf(ctx, body.To), api.TransferLeadership, body, &answer)
	auditOperation(c, r, err, api.TransferLeadership, body)
	return answer, err
}

// groupOf returns addresses in a node's broker group, or this node's own if no other group has that node.
func (c *Console) groupOf(ctx context.Context, nodeID string) []string {
	own := []string{c.cfg.ClientAddr}
	if s := survey.First(ctx, own, statusTime); s != nil {
		for _, g := range s.BrokerGroups {
			if i := slices.IndexFunc(g.Nodes, func(n api.ListedNode) bool { return n.NodeID == nodeID }); i >= 0 {
				return []string{g.Nodes[i].ClientAddr} // It cannot become the leader unless it answers.
			}
		}
	}
	return own
}

type historyQuery struct {
	Topic string `query:"topic" doc:"Asks for this topic instead of the cluster."`
	Group string `query:"group" doc:"Asks for this consumer group instead of the cluster."`
	Span  string `query:"span" enum:"hour,day" default:"hour" doc:"How far the history reaches back."`
}

func (c *Console) history(ctx context.Context, _ *request, q historyQuery) (*api.History, error) {
	req := api.HistoryRequest{Topic: q.Topic, Group: q.Group, Day: q.Span == "day"}
	if req.Topic != "" && req.Group != "" {
		return nil, refuse(http.StatusBadRequest, "give either topic or group")
	}
	return c.admin.History().Get(ctx, req)
}
