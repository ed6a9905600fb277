package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// raftmqNode is what events and profiles need to know about a node of RaftMQ.
type raftmqNode struct{ id, binary, clientAddress, httpAddress string }

// leader returns the index of RaftMQ's leader.
func (c *cluster) leader(ctx context.Context) (int, error) {
	i := slices.IndexFunc(c.members, func(n raftmqNode) bool {
		_, err := n.get(ctx, "/health/leader")
		return err == nil
	})
	if i < 0 {
		return 0, errors.New("no node is the leader")
	}
	return i, nil
}

// profile writes a processor profile of each node of RaftMQ into a folder.
func (c *cluster) profile(ctx context.Context, d time.Duration, dir string) error {
	leader, err := c.leader(ctx)
	if err != nil {
		return err
	}
	var nodes errgroup.Group
	for i, name := range []string{"leader", "follower-1", "follower-2"} {
		node := c.members[(leader+i)%len(c.members)]
		nodes.Go(func() error {
			var profile []byte
			err := c.await(ctx, func() (err error) { // A wiped node is only starting.
				profile, err = node.get(ctx, fmt.Sprint("/debug/pprof/profile?seconds=", max(int(d.Seconds()), 1)))
				return err
			})
			if err != nil {
				return err
			}
			return os.WriteFile(filepath.Join(dir, name+".pprof"), profile, 0o644)
		})
	}
	return nodes.Wait()
}

func (n raftmqNode) get(ctx context.Context, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.httpAddress+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s of %s: %s: %s", path, n.id, response.Status, body)
	}
	return body, err
}
