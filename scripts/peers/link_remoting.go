package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// remotingLink speaks to RaftMQ and RocketMQ. As with the stock clients, headers are JSON, each message is a request
// with a unique key, and one connection has a long-polling pull for each queue.
type remotingLink struct {
	layout
	ledger    *ledger
	leader    string
	sockets   []net.Conn // first those of the producers
	readers   sync.WaitGroup
	style     remoting.RequestStyle
	header    remoting.SendHeader
	keyPrefix []byte
	requests  []byte
}

func (b broker) connect(ctx context.Context, l layout, book *ledger) (link, error) {
	leader, err := leaderOf(ctx, b.nameServer, benchTopic)
	if err != nil {
		return nil, err
	}
	r := &remotingLink{layout: l, ledger: book, leader: leader}
	r.keyPrefix = record.AppendProperty(nil, record.PropertyUniqKey, fmt.Sprintf("%016X", rand.Uint64()))
	r.header = remoting.SendHeader{
		ProducerGroup:         []byte("peers"),
		DefaultTopic:          []byte(record.AutoCreateTopic),
		DefaultTopicQueueNums: 4,
	}
	if err := r.createTopics(ctx); err != nil {
		return nil, err
	}
	for range l.connections {
		if err := r.open(ctx, nil, r.handleSend); err != nil {
			return nil, errors.Join(err, r.close())
		}
	}
	return r, nil
}

func (r *remotingLink) createTopics(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	c, err := client.Dial(ctx, r.leader)
	if err != nil {
		return err
	}
	defer c.Close()
	queues := strconv.Itoa(r.queues)
	for _, topic := range r.topics {
		_, err := invoke(ctx, c, remoting.NewRequest(remoting.RequestUpdateAndCreateTopic, nil, "topic", topic,
			"defaultTopic", record.AutoCreateTopic, "readQueueNums", queues, "writeQueueNums", queues, "order", "false",
			"perm", fmt.Sprint(remoting.PermRead|remoting.PermWrite), "topicFilterType", remoting.FilterSingleTag))
		if err != nil {
			return fmt.Errorf("create topic %s: %w", topic, err)
		}
	}
	return nil
}

// responseHandler takes a response, and may append further requests.
type responseHandler func(response *remoting.Command, requests []byte) ([]byte, error)

// open makes a connection that begins with some requests.
func (r *remotingLink) open(ctx context.Context, requests []byte, handle responseHandler) error {
	socket, err := client.Connect(ctx, r.leader)
	if err != nil {
		return err
	}
	r.sockets = append(r.sockets, socket)
	r.readers.Go(func() { r.ledger.fail(converse(socket, requests, handle)) })
	return nil
}

// converse handles responses until the connection ends. The requests that follow from one read take one write.
func converse(socket net.Conn, requests []byte, handle responseHandler) error {
	frames := remoting.NewFrameReader(remoting.MaxFrameSize)
	var response remoting.Command
	for {
		found, err := frames.Next(&response)
		switch {
		case err != nil:
		case found && response.IsResponse():
			requests, err = handle(&response, requests)
		case found: // The broker's own requests are notifications.
		case len(requests) > 0:
			_, err = socket.Write(requests)
			requests = requests[:0]
		default:
			_, err = frames.Fill(socket)
		}
		if err != nil {
			return fmt.Errorf("the connection to %s: %w", socket.RemoteAddr(), err)
		}
	}
}

func (r *remotingLink) send(connection int, numbers []int, body func(int) []byte) error {
	now, h := time.Now(), &r.header
	h.BornTimestamp = now.UnixMilli()
	r.requests = r.requests[:0]
	for _, number := range numbers {
		topic, queue := r.place(number)
		h.Topic = append(h.Topic[:0], r.topics[topic]...)
		h.QueueID = queue
		h.Properties = fmt.Appendf(append(h.Properties[:0], r.keyPrefix...), "%016X", number)
		r.requests = r.style.AppendSend(r.requests, int32(number), h, body(number))
	}
	socket := r.sockets[connection]
	if err := socket.SetWriteDeadline(now.Add(stallLimit)); err != nil {
		return err
	}
	_, err := socket.Write(r.requests)
	return err
}

func (r *remotingLink) handleSend(response *remoting.Command, _ []byte) ([]byte, error) {
	var refused error
	if response.Code != remoting.ResponseSuccess {
		refused = fmt.Errorf("a send got response code %d: %s", response.Code, response.Remark)
	}
	r.ledger.respond(int(response.Opaque), refused)
	return nil, nil
}

func (r *remotingLink) consume(ctx context.Context) error {
	pulls := make([]remoting.PullHeader, len(r.topics)*r.queues) // by their opaque
	var first []byte
	for i := range pulls {
		topic, queue := r.place(i)
		pulls[i] = remoting.PullHeader{
			ConsumerGroup:        []byte("readers-" + r.topics[0]),
			Topic:                []byte(r.topics[topic]),
			QueueID:              queue,
			MaxMsgNums:           32,
			SysFlag:              remoting.PullFlagSuspend | remoting.PullFlagSubscription,
			SuspendTimeoutMillis: 15_000,
			Subscription:         []byte("*"),
			ExpressionType:       []byte("TAG"),
		}
		first = r.style.AppendPull(first, int32(i), &pulls[i])
	}
	return r.open(ctx, first, func(response *remoting.Command, requests []byte) ([]byte, error) {
		pull := &pulls[response.Opaque]
		err := r.handlePull(pull, response)
		return r.style.AppendPull(requests, response.Opaque, pull), err
	})
}

// handlePull reports the messages of a response, and moves the pull past them.
func (r *remotingLink) handlePull(pull *remoting.PullHeader, response *remoting.Command) error {
	switch response.Code {
	case remoting.ResponsePullNotFound, remoting.ResponsePullRetryImmediately, remoting.ResponseSystemBusy:
	case remoting.ResponseSuccess:
		for rest := record.View(response.Body); len(rest) > 0; rest = rest[rest.Size():] {
			r.ledger.receive(rest.Body())
			pull.QueueOffset = rest.QueueOffset() + 1
		}
	case remoting.ResponsePullOffsetMoved:
		// Stock consumers go on too. The ledger notices if that skips or repeats messages.
		next, err := strconv.ParseInt(response.GetString("nextBeginOffset"), 10, 64)
		pull.QueueOffset = next
		return err
	default:
		return fmt.Errorf("a pull got response code %d: %s", response.Code, response.Remark)
	}
	return nil
}

func (r *remotingLink) close() (err error) {
	for _, socket := range r.sockets {
		err = errors.Join(err, socket.Close())
	}
	r.readers.Wait()
	return err
}
