package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

// ErrOtherCluster is returned for an address in a route at which another cluster answers (Copy-Harms-Nothing).
var ErrOtherCluster = errors.New("it belongs to another cluster")

// dialMember connects to an address, and checks that it belongs to the cluster of the name servers. Nodes of earlier
// releases do not name their cluster in routes, and pass.
func (c *Cluster) dialMember(ctx context.Context, addr string) (*Client, error) {
	conn, err := Dial(ctx, addr)
	want := c.id.Load()
	if err != nil || want == nil || slices.Contains(c.nameServers, addr) {
		return conn, err
	}
	id, err := conn.clusterID(ctx)
	if err == nil && id != "" && id != *want {
		err = fmt.Errorf("the routes of cluster %s name %s, but %w (%s), so nothing was sent there: correct "+
			"--leader-address or the advertised addresses of the nodes", *want, addr, ErrOtherCluster, id)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// CheckMember makes the check of Client for a caller that opens its own connections to an address in a route.
func (c *Cluster) CheckMember(ctx context.Context, addr string) error {
	if c.id.Load() == nil {
		return nil
	}
	_, err := c.Client(ctx, addr)
	return err
}

// clusterID asks for a route, because every user may do that.
func (c *Client) clusterID(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	cmd := &remoting.Command{Code: remoting.RequestGetRouteInfoByTopic}
	cmd.Set("topic", record.SelfTestTopic)
	cmd.Set(remoting.OwnToolField, "true")
	resp, err := c.Invoke(ctx, cmd)
	if err != nil {
		return "", err
	}
	return resp.GetString(remoting.ClusterIDField), nil
}
