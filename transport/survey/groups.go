package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/commitlog/suggest"
	"raftmq/transport/api"
	"raftmq/transport/client"
)

// groupsNamed is how many groups in trouble get a sentence of their own.
const groupsNamed = 10

// Groups is what the leader knows of consumer groups in trouble. Their troubles are never the cluster's: no exit
// status, wait or health check depends on them.
type Groups struct {
	// InTrouble counts them, and Worst has the first ones.
	InTrouble int             `json:"inTrouble"`
	Worst     []TroubledGroup `json:"worst"`
	// Error says why the leader has not answered.
	Error string `json:"error,omitempty"`

	ofCluster *Groups // has the sums over all broker groups, if there are several
}

// TroubledGroup is a group with the names of its troubles, the worst first.
type TroubledGroup struct {
	api.GroupSummary
	Troubles []string `json:"troubles"`
}

// AskGroups asks the leaders, and returns the figures of the whole cluster. It returns nil without any leader, and for
// a leader of an earlier release.
func AskGroups(ctx context.Context, nodes []Node, timeout time.Duration) *Groups {
	nodes = slices.Clone(nodes)
	AddGroups(ctx, nodes, timeout)
	return clusterGroups(nodes)
}

// clusterGroups returns the sums that AddGroups has found.
func clusterGroups(nodes []Node) *Groups {
	for _, n := range nodes {
		if n.Groups != nil {
			return cmp.Or(n.Groups.ofCluster, n.Groups)
		}
	}
	return nil
}

// AddGroups sets Groups of each leader's node.
func AddGroups(ctx context.Context, nodes []Node, timeout time.Duration) {
	var wg sync.WaitGroup
	for _, g := range Split(nodes) {
		if n := leaderNode(g.Nodes); n != nil {
			wg.Go(func() { n.Groups = askGroups(ctx, n.Address, timeout) })
		}
	}
	wg.Wait()
	if brokerGroups := Split(nodes); len(brokerGroups) > 1 {
		sums := sumGroups(ctx, brokerGroups, timeout)
		for _, n := range nodes {
			if n.Groups != nil {
				n.Groups.ofCluster = sums
			}
		}
	}
}

func leaderNode(nodes []Node) *Node {
	leader := Leader(nodes)
	for i := range nodes {
		if leader != nil && nodes[i].Status == leader {
			return &nodes[i]
		}
	}
	return nil
}

func askGroups(ctx context.Context, addr string, timeout time.Duration) *Groups {
	ctx, cancel := client.WithPatience(ctx, timeout)
	defer cancel()
	var page api.GroupPage
	req := api.ListRequest{Sort: api.OrderTrouble, Limit: groupsNamed}
	groups := &Groups{Worst: []TroubledGroup{}}
	err := client.Operate(ctx, []string{addr}, api.ListGroups, req, &page)
	if err != nil && !errors.Is(err, client.ErrUnknownRequest) {
		groups.Error, _ = Silence(err)
		return groups
	}
	if page.Sort != req.Sort {
		return nil
	}
	groups.InTrouble = page.InTrouble
	for _, g := range page.Groups {
		if troubles := g.Troubles(); len(troubles) > 0 {
			groups.Worst = append(groups.Worst, TroubledGroup{g, troubles})
		}
	}
	return groups
}

// GroupProblems has a sentence for each of the consumer groups with the worst troubles. If a broker group is missing
// from the sums, each sentence names the broker group whose figures it has.
func GroupProblems(nodes []Node) (sentences []string) {
	if sums := clusterGroups(nodes); sums != nil && sums.Error == "" {
		return troublesOf(sums)
	}
	for _, g := range Split(nodes) {
		leader := leaderNode(g.Nodes)
		if leader == nil || leader.Groups == nil {
			continue
		}
		for _, text := range troublesOf(leader.Groups) {
			sentences = append(sentences, g.Says(text))
		}
	}
	return sentences
}

func troublesOf(groups *Groups) (sentences []string) {
	if groups.Error != "" {
		return []string{fmt.Sprintf("the state of the consumer groups is not known (%s): raftmq group list asks again",
			groups.Error)}
	}
	for _, g := range groups.Worst {
		var parts []string
		for _, trouble := range g.Troubles {
			parts = append(parts, describeTrouble(&g.GroupSummary, trouble))
		}
		command := "group describe"
		if g.Troubles[0] == api.TroubleDeadLetters {
			command = "dlq show"
		}
		sentences = append(sentences, fmt.Sprintf("consumer group %s %s; see %s", g.Group,
			strings.Join(parts, "; it "), suggest.Command(command, g.Group)))
	}
	if more := groups.InTrouble - len(groups.Worst); more > 0 {
		sentences = append(sentences, fmt.Sprintf("%d consumer groups are in trouble, %d more than are named here: "+
			"raftmq group list shows all", groups.InTrouble, more))
	}
	return sentences
}

// describeTrouble continues a sentence whose subject is the group.
func describeTrouble(g *api.GroupSummary, trouble string) string {
	switch trouble {
	case api.TroubleLosing:
		return fmt.Sprintf("is losing messages: %d %s", g.Lost, describeLoss(g.GroupLosses))
	case api.TroubleFailing:
		return fmt.Sprintf("is failing: %s messages per second fail, and %s are delivered", rate(g.FailTPS),
			rate(g.ConsumeTPS))
	case api.TroubleBehind:
		text := fmt.Sprintf("is behind: its lag is %d, and the oldest message has waited for %v", g.Lag,
			(time.Duration(g.LagMillis) * time.Millisecond).Round(time.Second))
		if g.Members == 0 {
			text += ", with no consumer online"
		}
		return text
	case api.TroubleRetrying:
		return fmt.Sprintf("is retrying: %d failed messages wait for their next delivery", g.WaitingRetries)
	case api.TroubleDeadLetters:
		return fmt.Sprintf("has dead letters: %d waiting", g.DeadLetters)
	}
	return "has the trouble " + trouble
}

func rate(perSecond float64) string {
	if perSecond < 10 {
		return fmt.Sprintf("%.2g", perSecond)
	}
	return fmt.Sprintf("%.0f", perSecond)
}
