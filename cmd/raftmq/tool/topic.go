package tool

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

// Permission bits of a topic (RocketMQ's PermName).
const (
	permWrite = int(remoting.PermWrite)
	permRead  = int(remoting.PermRead)
)

func newTopicCommand() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "topic",
		Short: "Create, list, describe, change and delete topics",
	}, newTopicCreateCommand(), newTopicListCommand(), newTopicDescribeCommand(), newTopicSetCommand(),
		newTopicDeleteCommand())
}

// noLeaderOf is the broker group or topic whose leader is not known.
type noLeaderOf string

func (name noLeaderOf) Error() string { return "no leader of " + string(name) + " is known" }

// Is makes it a client.ErrNoLeader.
func (name noLeaderOf) Is(target error) bool { return target == client.ErrNoLeader }

func parsePerm(s string) (int, error) {
	switch s {
	case "rw":
		return permRead | permWrite, nil
	case "r":
		return permRead, nil
	case "w":
		return permWrite, nil
	}
	return 0, setting.FlagError("perm", s, "allowed: rw, r and w")
}

func permText(perm int) string {
	text := ""
	if perm&permRead != 0 {
		text += "r"
	}
	if perm&permWrite != 0 {
		text += "w"
	}
	return cmp.Or(text, "-")
}

// retryPause is between two tries of a tool: a leader change takes about ten of them.
const retryPause = 100 * time.Millisecond

// routeWithRetry asks for a route until there is an answer with a leader, or a final one, or ctx ends.
func routeWithRetry(ctx context.Context, cluster *client.Cluster, topic string) (*remoting.TopicRouteData, error) {
	for {
		route, err := cluster.Route(ctx, topic)
		if err == nil {
			if _, ok := route.Leader(""); ok {
				return route, nil
			}
			err = noLeaderOf("topic " + topic)
		} else if cli.AnsweredWith(err, remoting.ResponseTopicNotExist) {
			return nil, fmt.Errorf("topic %s does not exist: %w", topic, cli.PlainError(err))
		} else if cli.AnsweredWith(err, remoting.ResponseNoPermission) {
			return nil, cli.PlainError(err)
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(retryPause):
		}
	}
}
