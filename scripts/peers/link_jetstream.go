package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// jetStreamLink has a stream with three replicas for each topic. A stream has no queues. Producers and consumers
// connect to the leader of each stream, as they do in the other systems.
type jetStreamLink struct {
	layout
	ledger    *ledger
	leaders   []*natsClients       // by topic
	consumers []jetstream.Consumer // by topic
	opened    []*nats.Conn
	consuming []jetstream.ConsumeContext
}

// natsClients is the connections to one server.
type natsClients struct {
	producers []*nats.Conn
	inboxes   []string // for each producer, the subject of its acknowledgements without the message's number
	consumer  jetstream.JetStream
}

func connectJetStream(c *cluster, urls []string) connector {
	return func(ctx context.Context, l layout, book *ledger) (link, error) {
		j := &jetStreamLink{layout: l, ledger: book}
		servers := map[string]*natsClients{}
		for i, url := range urls {
			clients, err := j.dial(url)
			if err != nil {
				return nil, errors.Join(err, j.close())
			}
			servers[fmt.Sprint("n", i)] = clients
		}
		for _, topic := range l.topics {
			err := c.await(ctx, func() error {
				leader, err := createStream(ctx, strings.Join(urls, ","), topic)
				if err != nil {
					return err
				}
				return j.addConsumer(ctx, topic, leader, servers[leader])
			})
			if err != nil {
				return nil, errors.Join(err, j.close())
			}
		}
		return j, nil
	}
}

func (j *jetStreamLink) dial(url string) (*natsClients, error) {
	clients := &natsClients{}
	for range j.connections {
		nc, err := j.open(url)
		if err != nil {
			return nil, err
		}
		inbox := nats.NewInbox() + "."
		if _, err := nc.Subscribe(inbox+"*", j.handleAcknowledgement); err != nil {
			return nil, err
		}
		clients.producers = append(clients.producers, nc)
		clients.inboxes = append(clients.inboxes, inbox)
	}
	nc, err := j.open(url)
	if err != nil {
		return nil, err
	}
	clients.consumer, err = jetstream.New(nc)
	return clients, err
}

func (j *jetStreamLink) open(url string) (*nats.Conn, error) {
	nc, err := nats.Connect(url, nats.NoReconnect())
	if err == nil {
		j.opened = append(j.opened, nc)
	}
	return nc, err
}

// addConsumer creates consumers until JetStream places a consumer on the stream's leader. A follower learns later
// that a message is committed.
func (j *jetStreamLink) addConsumer(ctx context.Context, topic, leader string, clients *natsClients) error {
	for range 20 {
		consumer, err := clients.consumer.CreateConsumer(ctx, topic, jetstream.ConsumerConfig{
			AckPolicy:         jetstream.AckNonePolicy,
			Replicas:          1,
			MemoryStorage:     true,
			InactiveThreshold: time.Hour,
		})
		if err != nil {
			return fmt.Errorf("create a consumer: %w", err)
		}
		info := consumer.CachedInfo()
		if info.Cluster != nil && info.Cluster.Leader == leader {
			j.leaders = append(j.leaders, clients)
			j.consumers = append(j.consumers, consumer)
			return nil
		}
		if err := clients.consumer.DeleteConsumer(ctx, topic, info.Name); err != nil {
			return fmt.Errorf("delete a consumer: %w", err)
		}
	}
	return fmt.Errorf("no consumer of %s was placed on the stream's leader", topic)
}

func (j *jetStreamLink) send(connection int, numbers []int, body func(int) []byte) error {
	for _, number := range numbers {
		topic, _ := j.place(number)
		leader := j.leaders[topic]
		reply := leader.inboxes[connection] + strconv.Itoa(number)
		if err := leader.producers[connection].PublishRequest(j.topics[topic], reply, body(number)); err != nil {
			return err
		}
	}
	return nil
}

func (j *jetStreamLink) handleAcknowledgement(m *nats.Msg) {
	number, err := strconv.Atoi(m.Subject[strings.LastIndexByte(m.Subject, '.')+1:])
	if err != nil {
		j.ledger.fail(err)
		return
	}
	var response struct {
		Seq   uint64              `json:"seq"`
		Error *jetstream.APIError `json:"error"`
	}
	err = json.Unmarshal(m.Data, &response)
	if err != nil || response.Error != nil || response.Seq == 0 {
		err = fmt.Errorf("a send got the response %v %s", m.Header, m.Data)
	}
	j.ledger.respond(number, err)
}

func (j *jetStreamLink) consume(context.Context) error {
	for _, consumer := range j.consumers {
		consuming, err := consumer.Consume(func(m jetstream.Msg) { j.ledger.receive(m.Data()) })
		if err != nil {
			return err
		}
		j.consuming = append(j.consuming, consuming)
	}
	return nil
}

func (j *jetStreamLink) close() error {
	for _, consuming := range j.consuming {
		consuming.Stop()
	}
	for _, nc := range j.opened {
		nc.Close()
	}
	return nil
}
