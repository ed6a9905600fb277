package tool

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"raftmq/cmd/raftmq/cli"
	"raftmq/commitlog/record"
	"raftmq/transport/adminclient"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	// maxBatch and maxBatchBytes bound what is sent with one request.
	maxBatch      = 1000
	maxBatchBytes = 256 << 10
	// sendTry is how long a send is repeated until the command looks for the cause.
	sendTry = 2 * time.Second
)

// brokerQueue is one queue that can be written.
type brokerQueue struct {
	broker string
	id     int
}

// writeQueues looks up the queues of a topic. A topic that does not exist yet is created by the first send, with at
// most four queues, if the brokers allow it.
func writeQueues(ctx context.Context, cluster *client.Cluster, topic string) (queues []brokerQueue, err error) {
	most := cli.MaxTopicQueues
	route, err := cli.RouteWithRetry(ctx, cluster, topic)
	if errors.Is(err, adminclient.ErrNoTopic) {
		missing := err
		most = 4
		route, err = cli.RouteWithRetry(ctx, cluster, record.AutoCreateTopic)
		if errors.Is(err, adminclient.ErrNoTopic) {
			return nil, missing
		}
	}
	if err != nil {
		return nil, err
	}
	for _, q := range cluster.ServingShares(ctx, topic, route.QueueDatas) {
		if q.Perm&remoting.PermWrite != 0 {
			for id := range min(int(q.WriteQueueNums), most) {
				queues = append(queues, brokerQueue{q.BrokerName, id})
			}
		}
	}
	if len(queues) == 0 {
		return nil, fmt.Errorf("topic %s has no writable queue", topic)
	}
	return queues, nil
}

// queueSender sends the lines of one queue: all that have gathered while the ones before were under way go together.
// Since there is one request at a time, repeated until it is answered, their order is kept through a leader change.
type queueSender struct {
	p       *lineProducer
	queue   brokerQueue // as it was at the start
	broker  string      // where it is now
	lines   chan line
	checked time.Time // by checkLiteQueues
}

// run sends until there are no more lines or running ends, and calls stop when a line cannot be sent.
func (q *queueSender) run(running, sending context.Context, stop func()) {
	var next *line // taken, and too large for the batch before
	for running.Err() == nil {
		var batch []line
		if next != nil {
			batch, next = append(batch, *next), nil
		} else {
			select {
			case l, ok := <-q.lines:
				if !ok {
					return
				}
				batch = append(batch, l)
			case <-running.Done():
				return
			}
		}
		batch, next = q.gather(batch)
		if at, err := q.send(sending, batch); err != nil {
			q.p.failed(at, err)
			stop()
			return
		}
	}
}

// gather adds lines that are ready, up to the limits.
func (q *queueSender) gather(batch []line) (full []line, next *line) {
	size := batch[0].size()
	for !q.p.alone && len(batch) < maxBatch {
		select {
		case l, ok := <-q.lines:
			if !ok {
				return batch, nil
			}
			if size += l.size(); size > maxBatchBytes {
				return batch, &l
			}
			batch = append(batch, l)
		default:
			return batch, nil
		}
	}
	return batch, nil
}

// timeoutFor returns the time for a send of some bytes. The default of --timeout allows for a slow link.
func (p *lineProducer) timeoutFor(bytes int) time.Duration {
	if p.timeout == 0 || p.s.Try.Persist {
		return p.timeout
	}
	return p.timeout + remoting.TransferTime(bytes)
}

// send sends lines until they are stored, or the time for it is over. A batch that is refused is sent line by line:
// one of them may be the cause. It returns the first line that was not sent.
func (q *queueSender) send(ctx context.Context, batch []line) (at int, err error) {
	request := q.request(batch)
	timed := ctx
	if q.p.timeout > 0 {
		var cancel context.CancelFunc
		timed, cancel = context.WithTimeout(ctx, q.p.timeoutFor(len(request.Body)))
		defer cancel()
	}
	if err := q.checkLiteQueues(timed); err != nil {
		return batch[0].number, err
	}
	q.p.s.Begins()
	for {
		resp, failed := q.p.s.Cluster.InvokeRepeatedFor(timed, sendTry, request)
		err = q.answered(batch, resp, failed)
		switch {
		case err == nil:
			q.p.s.Works()
			return 0, nil
		case q.followShare(timed, err):
			request = q.request(batch)
			continue
		case !cli.Unreached(err) && !errors.Is(err, cli.ErrRefused):
			if len(batch) == 1 {
				return batch[0].number, err
			}
			for _, l := range batch {
				if at, err := q.send(ctx, []line{l}); err != nil {
					return at, err
				}
			}
			return 0, nil
		case ctx.Err() != nil:
			return batch[0].number, fmt.Errorf("interrupted; the message may have been sent: %w", err)
		case timed.Err() != nil:
			return batch[0].number, q.p.s.GaveUp(ctx, err)
		}
		q.p.s.Failed(ctx, err)
		cli.Sleep(timed, cli.RetryPause)
	}
}

// followShare takes a queue in another broker group, if the share was closed or deleted, or has left the route.
func (q *queueSender) followShare(ctx context.Context, err error) bool {
	if q.p.isParent { // In another share, a lite topic would lose its order.
		return false
	}
	if !cli.AnsweredWith(err, remoting.ResponseNoPermission) && !errors.Is(err, client.ErrNoLeader) &&
		!cli.AnsweredWith(err, remoting.ResponseTopicNotExist) && !cli.Unreached(err) &&
		!errors.Is(err, cli.ErrRefused) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, sendTry)
	defer cancel()
	open, err := writeQueues(ctx, q.p.s.Cluster, q.p.o.topic)
	if err != nil || slices.ContainsFunc(open, func(o brokerQueue) bool { return o.broker == q.broker }) {
		return false
	}
	q.broker = open[q.queue.id%len(open)].broker
	return true
}

// sendOnce sends lines; the caller bounds the time.
func (q *queueSender) sendOnce(ctx context.Context, batch []line) error {
	request := q.request(batch)
	inOtherShare := func(other *queueSender) bool { return other.broker != q.broker }
	for slices.ContainsFunc(q.p.senders, inOtherShare) { // The share may leave the route meanwhile.
		resp, failed := q.p.s.Cluster.InvokeRepeatedFor(ctx, sendTry, request)
		err := q.answered(batch, resp, failed)
		if !cli.Unreached(failed) && !errors.Is(err, cli.ErrRefused) || ctx.Err() != nil {
			return err
		}
		if q.followShare(ctx, err) {
			request = q.request(batch)
		}
		cli.Sleep(ctx, cli.RetryPause)
	}
	resp, err := q.p.s.Cluster.InvokeRepeated(ctx, request)
	return q.answered(batch, resp, err)
}

// answered takes the outcome of a send.
func (q *queueSender) answered(batch []line, resp *remoting.Command, err error) error {
	what := "send to " + q.p.o.topic
	if err == nil {
		switch resp.Code {
		case remoting.ResponseFlushDiskTimeout, remoting.ResponseFlushSlaveTimeout,
			remoting.ResponseSlaveNotAvailable: // it is stored
			resp.Code = remoting.ResponseSuccess
		case remoting.ResponseServiceNotAvailable, remoting.ResponseSystemBusy:
			_, err := cli.Invoked(what, resp, nil)
			return fmt.Errorf("%w: %w", cli.ErrRefused, err)
		}
	}
	if resp, err = cli.Invoked(what, resp, err); err != nil {
		return err
	}
	ids := strings.Split(resp.GetString("msgId"), ",")
	first, _ := strconv.ParseInt(resp.GetString("queueOffset"), 10, 64)
	handle := resp.GetString("recallHandle")
	if handle != "" {
		handle = " handle " + handle
	}
	return q.p.stored(batch, func(i int) string {
		return fmt.Sprintf("%s/%s offset %d id %s%s\n", q.broker, resp.GetString("queueId"), first+int64(i),
			ids[min(i, len(ids)-1)], handle)
	})
}

// request is a SEND_MESSAGE_V2, or a SEND_BATCH_MESSAGE for several lines.
func (q *queueSender) request(batch []line) *remoting.Command {
	cmd := &remoting.Command{Code: remoting.RequestSendMessageV2, Body: []byte(batch[0].body)}
	properties := string(batch[0].withID())
	if !utf8.ValidString(properties) {
		cmd.Serialize = remoting.SerializeRocketMQ // a header in JSON would replace the invalid bytes
	}
	if len(batch) > 1 {
		cmd.Code, cmd.Body = remoting.RequestSendBatchMessage, nil
		for _, l := range batch {
			cmd.Body = record.AppendBatchEntry(cmd.Body, record.BatchEntry{
				Body:       []byte(l.body),
				Flag:       l.flag,
				Properties: l.withID(),
			})
		}
		properties = ""
	}
	for _, f := range []struct{ key, value string }{
		{"a", "raftmq-produce"}, {"b", q.p.o.topic}, {"c", record.AutoCreateTopic}, {"d", "4"},
		{"e", strconv.Itoa(q.queue.id)}, {"f", "0"}, {"g", strconv.FormatInt(time.Now().UnixMilli(), 10)},
		{"h", strconv.Itoa(int(batch[0].flag))},
		{"i", properties}, {"j", "0"}, {"k", "false"}, {"m", strconv.FormatBool(len(batch) > 1)},
		{"n", q.broker},
	} {
		cmd.Set(f.key, f.value)
	}
	return cmd
}

// withID returns the properties of a new message.
func (l *line) withID() []byte {
	if _, has := record.Property(l.properties, record.PropertyUniqKey); has {
		return l.properties
	}
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	return record.AppendProperty(slices.Clone(l.properties), record.PropertyUniqKey, fmt.Sprintf("%X", id))
}
