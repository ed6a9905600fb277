package adminclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// MessageService finds and reads stored messages, and sends test messages.
type MessageService struct {
	client *Client
	reach  *SearchReach // may be nil
}

// Messages returns the client's MessageService.
func (a *Client) Messages() MessageService { return MessageService{client: a} }

const (
	// PullGroup is the group for which RocketMQ's tools read messages; it has no members and commits nothing.
	PullGroup = "TOOLS_CONSUMER"
	pullMax   = 256
	// MaxByKey is the most messages that a search by key returns: the newest ones.
	MaxByKey = 64
	// searchedTopics is in how many topics a client's id is looked for without the topic's name.
	searchedTopics = 1000
)

// Errors of MessageService.ByID.
var (
	ErrNoMessage = errors.New("no such message")
	// ErrNeedTopic: a client's id is found only with the topic's name, since there are many topics.
	ErrNeedTopic = errors.New("a topic name is required")
)

// ByID returns the message with an id: the broker's (offsetMsgId), or the client's (msgId,
// UNIQ_KEY), for which topic may be "" in a small cluster. A client's id names several messages
// when a send was repeated, and in its retries.
func (svc MessageService) ByID(ctx context.Context, id, topic string) ([]Message, error) {
	if found, err := svc.messageWithID(ctx, id, topic); len(found) > 0 || err != nil {
		return found, err
	}
	svc.reach = cmp.Or(svc.reach, new(SearchReach))
	topics := []TopicOn{{TopicSummary: api.TopicSummary{Topic: topic}}}
	if topic == "" {
		all, more, err := svc.client.Topics(ctx, api.ListRequest{Limit: searchedTopics})
		switch {
		case errors.Is(err, ErrOldNode), more:
			return nil, fmt.Errorf("%w to find %s: %w", ErrNoMessage, id, ErrNeedTopic)
		case err != nil:
			return nil, err
		}
		topics = all
	}
	found := make([][]Message, len(topics))
	if err := each(topics, func(i int, t TopicOn) (err error) {
		if t.Broker == "" {
			found[i], err = svc.ByKey(ctx, t.Topic, id, time.Time{}, time.Time{}, MaxByKey)
		} else {
			found[i], err = svc.byKey(ctx, []string{t.Broker}, t.Topic, id, time.Time{}, time.Time{}, MaxByKey)
		}
		return err
	}); err != nil {
		return nil, err
	}
	if all := slices.Concat(found...); len(all) > 0 {
		return all, nil
	}
	if topic != "" {
		id += " in topic " + topic
	}
	if warning := svc.reach.Warning(); warning != "" {
		id += "; " + warning
	}
	return nil, fmt.Errorf("%w: %s", ErrNoMessage, id)
}

// messageWithID returns the message with a broker's id, if there is one. The group that has it is enough.
func (svc MessageService) messageWithID(ctx context.Context, id, topic string) ([]Message, error) {
	_, at, malformed := record.ParseMessageID(id)
	brokers, err := svc.client.allHolders(ctx, topic)
	if err != nil || malformed != nil {
		return nil, err
	}
	ctx, done := context.WithCancel(ctx)
	defer done()
	found := make([][]Message, len(brokers))
	err = each(brokers, func(i int, broker string) (err error) {
		if svc.client.leavesOut(ctx, broker) { // It counts as missing only if the search has to go on.
			return nil
		}
		if found[i], err = svc.messageAt(ctx, broker, at); len(found[i]) > 0 && strings.EqualFold(found[i][0].ID, id) {
			done()
		}
		return err
	})
	all := slices.Concat(found...)
	if i := slices.IndexFunc(all, func(m Message) bool { return strings.EqualFold(m.ID, id) }); i >= 0 {
		return all[i : i+1], nil
	}
	// An id that names another host, such as a former leader or the node behind a gateway, is accepted, unless the
	// topic contradicts it or it may be of another group.
	if len(brokers) == 1 && len(all) > 0 && (topic == "" || all[0].belongsTo(topic)) {
		return all, nil
	}
	return nil, err
}

// belongsTo reports whether a message is in a topic, or is a timer message that waits for that topic.
func (m *Message) belongsTo(topic string) bool {
	return m.Topic == topic || m.Topic == record.TimerTopic && m.Properties[record.PropertyRealTopic] == topic
}

// messageAt is the message at a physical offset, if there is one.
func (svc MessageService) messageAt(ctx context.Context, broker string, at int64) ([]Message, error) {
	resp, err := svc.client.ask(ctx, broker, remoting.RequestViewMessageByID, nil, "offset", itoa(at))
	if answered(err, remoting.ResponseSystemError) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return svc.messagesOf(broker, resp.Body)
}

// ByKey returns the newest messages of a topic with a key, or with a client's id, oldest first. Zero times are
// no limits.
func (svc MessageService) ByKey(
	ctx context.Context, topic, key string, from, to time.Time, most int,
) ([]Message, error) {
	brokers, err := svc.client.holders(ctx, topic)
	if err != nil {
		return nil, err
	}
	return svc.byKey(ctx, brokers, topic, key, from, to, most)
}

func (svc MessageService) byKey(
	ctx context.Context, brokers []string, topic, key string, from, to time.Time, most int,
) ([]Message, error) {
	begin, end := int64(0), int64(math.MaxInt64)
	if !from.IsZero() {
		begin = from.UnixMilli()
	}
	if !to.IsZero() {
		end = to.UnixMilli()
	}
	all := []Message{}
	for _, broker := range brokers {
		query := newRequest(remoting.RequestQueryMessage, nil, "topic", topic, "key", key, "maxNum",
			itoa(min(most, MaxByKey)), "beginTimestamp", itoa(begin), "endTimestamp", itoa(end),
			remoting.OwnToolField, "true")
		resp, err := svc.client.invoke(ctx, broker, query)
		if err == nil {
			svc.reach.note(resp)
			err = refusalOf(query.Code, resp)
		}
		if answered(err, remoting.ResponseQueryNotFound) {
			continue
		} else if err != nil {
			return nil, err
		}
		found, err := svc.messagesOf(broker, resp.Body)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	byTime(all)
	return all[max(0, len(all)-most):], nil
}

// SearchKey is ByKey for a topic's name that a person has typed: one that does not exist is an error.
func (svc MessageService) SearchKey(
	ctx context.Context, topic, key string, from, to time.Time, most int,
) ([]Message, error) {
	found, err := svc.ByKey(ctx, topic, key, from, to, most)
	if err == nil && len(found) == 0 {
		if _, err := svc.client.Ranges(ctx, topic); errors.Is(err, ErrNoTopic) {
			return nil, err
		}
	}
	return found, err
}

func byTime(messages []Message) {
	slices.SortStableFunc(messages, func(x, y Message) int {
		return x.Position().compare(y.Position())
	})
}

// A queue's end includes a message a moment before it can be read, and a tiered message must be fetched first.
const (
	readablePause = 20 * time.Millisecond
	readableWait  = 10 * time.Second
)

// Read calls emit with the messages of a part of a queue, in order, until emit fails. Those that expire meanwhile are
// left out.
func (svc MessageService) Read(ctx context.Context, topic string, q QueueRange, emit func(Message) error) error {
	return svc.ReadRecords(ctx, topic, q, func(stored *record.Message) error {
		m := messageOf(stored, svc.client.bodyLimit)
		svc.found(&m, q.Broker)
		return emit(m)
	})
}

// ReadRecords is Read for messages in their stored form.
func (svc MessageService) ReadRecords(
	ctx context.Context, topic string, q QueueRange, emit func(*record.Message) error,
) error {
	progressed := time.Now()
	for at := q.Min; at < q.Max; {
		next, found, err := svc.pull(ctx, topic, &q, at)
		if err != nil {
			return fmt.Errorf("queue %d of %s at offset %d: %w", q.Queue, topic, at, err)
		}
		for _, m := range found {
			if m.QueueOffset >= q.Max {
				return nil
			}
			if err := emit(&m); err != nil {
				return err
			}
		}
		switch {
		case next < at:
			return nil // the queue is shorter than it was
		case next > at:
			at, progressed = next, time.Now()
		case time.Since(progressed) >= readableWait:
			return fmt.Errorf("queue %d of %s: the message at offset %d cannot be read yet", q.Queue, topic, at)
		default:
			time.Sleep(readablePause)
		}
	}
	return nil
}

// pull reads some messages of a queue, and returns the offset of the next one.
func (svc MessageService) pull(
	ctx context.Context, topic string, q *QueueRange, at int64,
) (int64, []record.Message, error) {
	pull := newRequest(remoting.RequestPullMessage, nil, "consumerGroup", PullGroup, "topic", topic,
		"queueId", itoa(q.Queue), "queueOffset", itoa(at), "maxMsgNums", itoa(min(q.Max-at, pullMax)),
		"sysFlag", itoa(remoting.PullFlagSubscription), "commitOffset", "0", "suspendTimeoutMillis", "0",
		"subscription", "*", "subVersion", "0", "expressionType", remoting.ExpressionTag)
	resp, err := svc.client.invoke(ctx, q.Broker, pull)
	if err != nil {
		return 0, nil, err
	}
	var found []record.Message
	switch resp.Code {
	case remoting.ResponseSuccess:
		if found, err = decodeRecords(resp.Body); err != nil {
			return 0, nil, err
		}
	case remoting.ResponsePullNotFound:
		return at, nil, nil
	case remoting.ResponsePullRetryImmediately, remoting.ResponsePullOffsetMoved:
	default:
		return 0, nil, refusalOf(remoting.RequestPullMessage, resp)
	}
	next, err := strconv.ParseInt(resp.GetString("nextBeginOffset"), 10, 64)
	return next, found, err
}
