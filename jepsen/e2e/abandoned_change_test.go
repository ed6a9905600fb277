package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"raftmq/jepsen"
	"raftmq/jepsen/cluster"
	"raftmq/jepsen/history"
	"raftmq/jepsen/workload"
	"raftmq/transport/api"
)

// A follower forwards a forced removal into a partition, and the operator gives up. The leader keeps its term and its
// quorum. It must not remove the node when the partition ends.
func TestAbandonedRemovalDoesNotHappenLater(t *testing.T) {
	t.Parallel()
	if err := namespaces(t).Close(); err != nil {
		t.Fatal(err)
	}
	run(t, jepsen.Config{
		Workload: workload.Config{Client: workload.Raw, Rate: 100},
		Do:       abandonRemoval,
	})
}

func abandonRemoval(ctx context.Context, c *cluster.Cluster, rec *history.Recorder) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	asked, kept := c.Nodes()[leader.Index%3], c.Nodes()[(leader.Index+1)%3]
	if err := awaitRefusalAsAlive(ctx, asked, kept); err != nil {
		return err
	}
	if err := step(rec, "partition, remove, heal", asked.ID, func() error {
		// The follower still receives the leader's heartbeats, so it keeps forwarding requests.
		if err := c.Network().Cut(asked.Index, leader.Index); err != nil {
			return err
		}
		impatient, stop := context.WithTimeout(ctx, 500*time.Millisecond)
		defer stop()
		forced := api.RemoveRequest{NodeID: kept.ID, Force: true}
		if asked.Admin(impatient, api.RemoveNode.Code, forced, nil) == nil {
			return errors.New("the removal has passed the partition")
		}
		return c.Network().Mend(asked.Index, leader.Index)
	}); err != nil {
		return err
	}
	// The first of these requests would follow a delayed removal, and the second would see its result.
	for range 2 {
		if err := awaitRefusalAsAlive(ctx, asked, kept); err != nil {
			return err
		}
	}
	return awaitVoters(ctx, c, "n1", "n2", "n3")
}

// awaitRefusalAsAlive asks for a removal without force, until the leader refuses it because the member is alive.
func awaitRefusalAsAlive(ctx context.Context, asked, member *cluster.Node) error {
	for ; ; time.Sleep(20 * time.Millisecond) {
		err := asked.Admin(ctx, api.RemoveNode.Code, api.RemoveRequest{NodeID: member.ID}, nil)
		switch {
		case err == nil:
			return fmt.Errorf("%s was removed although it runs", member.ID)
		case strings.Contains(err.Error(), member.ID+" is alive"):
			return nil
		case strings.Contains(err.Error(), "is not in the configuration"), ctx.Err() != nil:
			return err
		}
	}
}

// A purge waits in the socket of a paused leader, and the operator gives up. The leader must not purge the topic when
// it resumes, so the checker finds every acknowledged message.
func TestAbandonedPurgeDoesNotHappenLater(t *testing.T) {
	t.Parallel()
	topic := topicName(t)
	run(t, jepsen.Config{
		Workload: workload.Config{Client: workload.Raw, Rate: 100, Topic: topic},
		Do: func(ctx context.Context, c *cluster.Cluster, rec *history.Recorder) error {
			ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
			defer cancel()
			leader, err := awaitMessagesToPurge(ctx, c, topic)
			if err != nil {
				return err
			}
			return step(rec, "pause, purge, resume", leader.ID, func() error {
				if err := leader.Pause(); err != nil {
					return err
				}
				return errors.Join(abandonPurge(ctx, leader, topic), leader.Resume())
			})
		},
	})
}

// awaitMessagesToPurge returns the leader once a topic has messages.
func awaitMessagesToPurge(ctx context.Context, c *cluster.Cluster, topic string) (*cluster.Node, error) {
	for ; ; time.Sleep(20 * time.Millisecond) {
		leader, err := c.Leader(ctx)
		if err != nil {
			return nil, err
		}
		var plan api.Purge
		err = leader.Admin(ctx, api.PlanPurge.Code, api.PurgeRequest{Topic: topic}, &plan)
		if err == nil && plan.Messages > 0 {
			return leader, nil
		}
	}
}

func abandonPurge(ctx context.Context, paused *cluster.Node, topic string) error {
	responds := func(code int32) bool {
		impatient, stop := context.WithTimeout(ctx, 100*time.Millisecond)
		defer stop()
		return paused.Admin(impatient, code, api.PurgeRequest{Topic: topic}, nil) == nil
	}
	for responds(api.PlanPurge.Code) { // The signal takes a moment to stop all threads.
	}
	if responds(api.PurgeTopic.Code) {
		return errors.New("the paused leader has responded")
	}
	return nil
}
