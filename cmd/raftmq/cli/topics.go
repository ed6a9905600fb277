package cli

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/adminclient"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// MaxTopicQueues is the most queues of a topic that a send or a benchmark creates.
const MaxTopicQueues = 1024

// Where a reader begins.
const (
	FromFirst = adminclient.First
	FromLast  = adminclient.Last
)

// ParseFrom reads the flag --from as FromFirst or FromLast.
func ParseFrom(text string) (string, error) {
	if end := adminclient.ParseEnd(text); end != "" {
		return end, nil
	}
	return "", setting.FlagError("from", text, "allowed: first (or earliest) and last (or latest)")
}

// NoLeaderOf is the broker group or topic whose leader is not known.
type NoLeaderOf string

func (name NoLeaderOf) Error() string { return "no leader of " + string(name) + " is known" }

// Is makes it a client.ErrNoLeader.
func (name NoLeaderOf) Is(target error) bool { return target == client.ErrNoLeader }

// PermText names the permission bits of a topic.
func PermText(perm int) string {
	text := ""
	if perm&int(remoting.PermRead) != 0 {
		text += "r"
	}
	if perm&int(remoting.PermWrite) != 0 {
		text += "w"
	}
	return cmp.Or(text, "-")
}

// RetryPause is between two tries of a tool: a leader change takes about ten of them.
const RetryPause = 100 * time.Millisecond

// RouteWithRetry asks for a route until there is an answer with a leader, or a final one, or ctx ends.
func RouteWithRetry(ctx context.Context, cluster *client.Cluster, topic string) (*remoting.TopicRouteData, error) {
	for {
		route, err := cluster.Route(ctx, topic)
		if err == nil {
			if _, ok := route.Leader(""); ok {
				return route, nil
			}
			err = NoLeaderOf("topic " + topic)
		} else if AnsweredWith(err, remoting.ResponseTopicNotExist) {
			return nil, adminclient.NoTopic(topic)
		} else if AnsweredWith(err, remoting.ResponseNoPermission) {
			return nil, PlainError(err)
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(RetryPause):
		}
	}
}

// RangeOf asks a broker for a queue's min and max offset.
func RangeOf(
	ctx context.Context, cluster *client.Cluster, addr, topic, broker string, queue int,
) (adminclient.QueueRange, error) {
	r := adminclient.QueueRange{Broker: broker, Queue: int32(queue)}
	c, err := cluster.Client(ctx, addr)
	if err != nil {
		return r, err
	}
	if r.Max, err = QueueOffset(ctx, c, remoting.RequestGetMaxOffset, topic, queue, nil); err != nil {
		return r, err
	}
	r.Min, err = QueueOffset(ctx, c, remoting.RequestGetMinOffset, topic, queue, nil)
	return r, err
}

// QueueOffset sends one of the requests that are answered with an ext "offset" (14, 29, 30, 31).
func QueueOffset(
	ctx context.Context, c *client.Client, code int32, topic string, queue int, ext map[string]string,
) (int64, error) {
	cmd := &remoting.Command{Code: code}
	cmd.Set("topic", topic)
	cmd.Set("queueId", strconv.Itoa(queue))
	for k, v := range ext {
		cmd.Set(k, v)
	}
	resp, err := c.Invoke(ctx, cmd)
	what := fmt.Sprintf("read an offset of queue %d of %s", queue, topic)
	if resp, err = Invoked(what, resp, err); err != nil {
		return 0, err
	}
	offset, err := strconv.ParseInt(resp.GetString("offset"), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s: answer without an offset: %w", what, err)
	}
	return offset, nil
}

// Sleep waits for d, or until ctx ends.
func Sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
