package cluster

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"raftmq/transport/client"
)

// Names of the broker groups. A Cluster is the group BrokerGroup, whether or not there is a home group beside it.
const (
	BrokerGroup = "raftmq-a"
	HomeGroup   = "raftmq-home"
)

// HomeNodes is the size of the home group. Its nodes h1, h2 and so on follow the cluster's own in the network.
const HomeNodes = 3

// addHome makes the cluster a further broker group of a new home group.
func (c *Cluster) addHome() error {
	c.home = &Cluster{cfg: c.cfg, net: c.net, other: c}
	c.home.cfg.Expect, c.other = HomeNodes, c.home
	c.home.cfg.Flags = slices.Concat(c.cfg.Flags, []string{"--broker-name", HomeGroup})
	c.cfg.Flags = slices.Concat(c.cfg.Flags, []string{"--home-group", HomeGroup})
	return c.home.addNodes("h", len(c.nodes), HomeNodes)
}

// Home returns the home group beside this cluster, or nil. It is started and closed with the cluster.
func (c *Cluster) Home() *Cluster { return c.home }

// Groups returns the home group, if there is one, and this cluster.
func (c *Cluster) Groups() []*Cluster {
	if c.home == nil {
		return []*Cluster{c}
	}
	return []*Cluster{c.home, c}
}

// AllNodes returns the nodes of Groups.
func (c *Cluster) AllNodes() (nodes []*Node) {
	for _, g := range c.Groups() {
		nodes = append(nodes, g.nodes...)
	}
	return nodes
}

// NameServers returns the client addresses of AllNodes, for clients that need not know where their topic is.
func (c *Cluster) NameServers() (addrs []string) {
	for _, g := range c.Groups() {
		addrs = append(addrs, g.ClientAddrs()...)
	}
	return addrs
}

// Command returns a raftmq command for the cluster, which is killed when ctx ends. It has the first node's planted bug.
func (c *Cluster) Command(ctx context.Context, args ...string) *exec.Cmd {
	if c.security != nil {
		args = append(args, "--tls-ca", c.securityPath("ca.pem"), "--credentials", c.securityPath("tools.yml"))
	}
	return c.LocalCommand(ctx, append(args, "--name-servers", strings.Join(c.NameServers(), ";"))...)
}

// LocalCommand is Command for one that works on files and asks no node.
func (c *Cluster) LocalCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.nodes[0].binary(), args...)
	cmd.Env = inheritedEnv()
	return cmd
}

// Output runs a command, whose complaint becomes part of the error.
func Output(cmd *exec.Cmd) ([]byte, error) {
	var said strings.Builder
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, strings.TrimSpace(said.String()))
	}
	return out, nil
}

// waitGroupsAgree waits until the home group serves, and every running node knows both groups' leaders.
func (c *Cluster) waitGroupsAgree(ctx context.Context) error {
	for {
		_, err := c.home.WaitServing(ctx)
		if err != nil {
			return err
		}
		if err = c.groupsAgree(ctx); err == nil {
			return nil
		}
		if pause(ctx, 50*time.Millisecond) != nil {
			return fmt.Errorf("cluster: the broker groups do not agree: %w", err)
		}
	}
}

func (c *Cluster) groupsAgree(ctx context.Context) error {
	for name, g := range map[string]*Cluster{HomeGroup: c.home, BrokerGroup: c} {
		leader, err := g.Leader(ctx)
		if err != nil {
			return err
		}
		for _, n := range slices.DeleteFunc(c.AllNodes(), func(n *Node) bool { return !n.Running() }) {
			asked := client.NewCluster([]string{n.Addrs.Client})
			route, err := asked.Route(c.asAdministrator(ctx), name)
			if err = errors.Join(err, asked.Close()); err != nil {
				return fmt.Errorf("%s has no route of %s: %w", n.ID, name, err)
			} else if addr, _ := route.Leader(name); addr != leader.Addrs.Client {
				return fmt.Errorf("%s says that %s leads %s, but %s does", n.ID, addr, name, leader.Addrs.Client)
			}
		}
	}
	return nil
}
