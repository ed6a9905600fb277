package adminclient

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

// Sent says where a message was stored.
type Sent struct {
	ID        string `json:"id"`        // the broker's
	UniqueKey string `json:"uniqueKey"` // the producer's
	Broker    string `json:"broker"`
	Queue     int32  `json:"queue"`
	Offset    int64  `json:"offset"`
}

// Send stores one message in a topic that exists; queue -1 is any of its queues. A send whose outcome is unknown is not
// repeated. A message of a lite topic always goes to the queue of its name.
func (svc MessageService) Send(
	ctx context.Context, topic string, queue int32, properties map[string]string, body []byte,
) (sent Sent, err error) {
	route, err := svc.client.cluster.Route(ctx, topic)
	if answered(err, remoting.ResponseTopicNotExist) || err == nil && len(route.QueueDatas) == 0 {
		return sent, NoTopic(topic)
	} else if err != nil {
		return sent, err
	}
	open := slices.DeleteFunc(slices.Clone(svc.client.cluster.ServingShares(ctx, topic, route.QueueDatas)),
		func(q remoting.QueueData) bool { return q.Perm&remoting.PermWrite == 0 })
	to := route.QueueDatas[0]
	if len(open) > 0 {
		to = open[mathrand.N(len(open))]
	}
	if name, all := properties[record.PropertyLiteTopic], WholeList(route.QueueDatas); name != "" && len(all) > 0 {
		placed := all[QueueOfLiteTopic(name, len(all))]
		to.BrokerName = placed.Broker
		queue = int32(placed.ID)
	} else if queue < 0 {
		queue = mathrand.N(max(int32(to.WriteQueueNums), 1))
	} else if queue >= int32(to.WriteQueueNums) {
		return sent, fmt.Errorf("topic %s %w %d for writing", topic, ErrNoQueue, queue)
	}
	var key [16]byte
	rand.Read(key[:]) // it never fails
	all := map[string]string{record.PropertyUniqKey: fmt.Sprintf("%X", key)}
	maps.Copy(all, properties)
	var text []byte
	for _, name := range slices.Sorted(maps.Keys(all)) {
		text = record.AppendProperty(text, name, all[name])
	}
	cmd := &remoting.Command{Code: remoting.RequestSendMessageV2, Body: body}
	for pair := range slices.Chunk([]string{"a", "raftmq-console", "b", topic, "c", record.AutoCreateTopic, "d", "4",
		"e", itoa(queue), "f", "0", "g", itoa(time.Now().UnixMilli()), "h", "0", "i", string(text),
		"n", to.BrokerName}, 2) {
		cmd.Set(pair[0], pair[1])
	}
	resp, err := svc.client.cluster.InvokeLeader(ctx, cmd)
	if err != nil {
		return sent, err
	}
	sent = Sent{resp.GetString("msgId"), all[record.PropertyUniqKey], to.BrokerName, queue,
		number(resp.GetString("queueOffset"))}
	return sent, brokerResponseOf(refusalOf(cmd.Code, resp))
}
