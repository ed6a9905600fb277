package clustertool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/survey"

	"github.com/spf13/cobra"
)

// scope is the value of --broker-group. Without it a command covers all broker groups (All-Or-Aloud).
type scope string

const onlyOneGroup = "cover only the broker group with this `name`"

func (s *scope) register(cmd *cobra.Command, usage string) {
	cmd.Flags().StringVar((*string)(s), "broker-group", "", usage)
}

// ask surveys the nodes in the scope, of which at least one must answer.
func (s scope) ask(ctx context.Context, addrs []string) ([]survey.Node, error) {
	nodes, err := s.chooseInOneCluster(survey.AskGroup(ctx, addrs, cli.AskTime, string(s)))
	if err == nil && survey.FirstAnswer(nodes) == nil {
		err = cli.NoLeader(nodes)
	}
	return nodes, err
}

// askByFlags surveys the nodes in the scope for a command whose --timeout is the time for a node.
func (s scope) askByFlags(cmd *cobra.Command, flags *cli.Flags) ([]survey.Node, error) {
	addrs, err := flags.Addresses()
	if err != nil {
		return nil, err
	}
	ctx, cancel := cli.UntilSignal(cmd)
	defer cancel()
	return s.choose(survey.AskGroup(ctx, addrs, flags.Timeout, string(s)))
}

// askOneCluster is askByFlags for a command whose result would be wrong if it mixed two clusters.
func (s scope) askOneCluster(cmd *cobra.Command, flags *cli.Flags) ([]survey.Node, error) {
	nodes, err := s.askByFlags(cmd, flags)
	return nodes, cmp.Or(err, survey.CheckOneCluster(nodes))
}

// chooseInOneCluster is choose for a command that must not act on the wrong cluster.
func (s scope) chooseInOneCluster(nodes []survey.Node) ([]survey.Node, error) {
	if err := survey.CheckOneCluster(nodes); err != nil {
		return nil, err
	}
	return s.choose(nodes)
}

// checkTime is how long a command that needs no survey waits for silent nodes, only to compare their clusters.
const checkTime = time.Second

// firstOfOneCluster returns the status of any node at the addresses, or nil if no node responds. It fails if the
// addresses lead to two clusters.
func firstOfOneCluster(ctx context.Context, addrs []string) (*survey.Status, error) {
	nodes := survey.Ask(ctx, addrs, checkTime, false)
	if first := survey.FirstAnswer(nodes); first != nil {
		return first, survey.CheckOneCluster(nodes)
	}
	return survey.First(ctx, addrs, cli.AskTime), nil
}

// choose leaves out the nodes of other groups.
func (s scope) choose(nodes []survey.Node) ([]survey.Node, error) {
	first := survey.FirstAnswer(nodes)
	if s == "" || first == nil {
		return nodes, nil
	}
	for _, g := range survey.Split(nodes) {
		if cmp.Or(g.Name, first.BrokerGroup) == string(s) {
			return g.Nodes, nil
		}
	}
	return nil, setting.FlagError("broker-group", string(s), "the cluster has "+groupNames(first)+
		"; give one of these names")
}

func groupNames(s *survey.Status) string {
	var names []string
	for _, g := range s.BrokerGroups {
		names = append(names, g.Name)
	}
	return cmp.Or(strings.Join(names, ", "), s.BrokerGroup)
}

// addresses returns those of the one broker group that a command is about: that of the scope, or that of a node.
func (s scope) addresses(ctx context.Context, addrs []string, nodeID string) ([]string, error) {
	first, err := firstOfOneCluster(ctx, addrs)
	if err != nil {
		return nil, err
	}
	if s == "" && (first == nil || len(first.BrokerGroups) == 0) {
		return addrs, nil
	}
	nodes, err := s.ask(ctx, addrs)
	if err != nil {
		return nil, err
	}
	groups := survey.Split(nodes)
	i := slices.IndexFunc(groups, func(g survey.BrokerGroup) bool { return s != "" || nodeID != "" && g.Has(nodeID) })
	switch {
	case i < 0 && nodeID != "":
		return nil, fmt.Errorf("none of the broker groups %s knows a node %s", groupNames(first), nodeID)
	case i < 0:
		return nil, errors.New("the cluster has several broker groups: name one of " + groupNames(first) +
			" with --broker-group")
	case len(groups[i].Addresses()) == 0:
		return nil, cli.NoLeader(groups[i].Nodes)
	}
	return groups[i].Addresses(), nil
}

// eachGroup runs a command's work for each broker group. With several, one that fails holds up no other, and the result
// has theirs by name.
func eachGroup(out io.Writer, nodes []survey.Node, do func(out io.Writer, g survey.BrokerGroup) error) error {
	groups := survey.Split(nodes)
	if len(groups) == 1 {
		return do(out, groups[0])
	}
	results, reasons := result.Fields{}, map[string]string{}
	var errs []error
	for i, g := range groups {
		writeHeading(out, g, i)
		var err error
		results[g.Name] = result.Part(out, func(out io.Writer) { err = do(out, g) })
		if err == nil {
			continue
		} else if errors.Is(err, cli.ErrReported) {
			err = errors.New("it has failed, as its part of the output says")
		}
		text := g.Says(err.Error())
		errs, reasons[g.Name] = append(errs, errors.New(text)), text
	}
	result.Set(out, result.Fields{"brokerGroups": results, "errors": reasons})
	return errors.Join(errs...)
}

// writeHeading begins the i-th part of an output, in a cluster with several broker groups.
func writeHeading(out io.Writer, g survey.BrokerGroup, i int) {
	if g.Name != "" {
		fmt.Fprintf(out, "%s== broker group %s\n", strings.Repeat("\n", min(i, 1)), g.Name)
	}
}
