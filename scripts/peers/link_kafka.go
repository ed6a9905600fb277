package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var kafkaCodecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(),
	"lz4":  kgo.Lz4Compression(),
	"zstd": kgo.ZstdCompression(),
}

// kafkaLink uses franz-go, so that no further JVM competes with the brokers. Its producers are idempotent and wait
// for all replicas that are in sync, as Kafka's own producer does by default.
type kafkaLink struct {
	layout
	ledger  *ledger
	server  string
	clients []*kgo.Client // first the producers
	reader  sync.WaitGroup
}

func connectKafka(c *cluster, server, compression string) connector {
	return func(ctx context.Context, l layout, book *ledger) (link, error) {
		k := &kafkaLink{layout: l, ledger: book, server: server}
		if err := k.createTopics(ctx, c); err != nil {
			return nil, fmt.Errorf("create the topics: %w", err)
		}
		for range l.connections {
			_, err := k.open(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(c.kafkaLinger),
				kgo.ProducerBatchCompression(kafkaCodecs[compression]))
			if err != nil {
				return nil, errors.Join(err, k.close())
			}
		}
		return k, nil
	}
}

func (k *kafkaLink) open(options ...kgo.Opt) (*kgo.Client, error) {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(k.server), kgo.MetadataMinAge(time.Second/4))...)
	if err == nil {
		k.clients = append(k.clients, client)
	}
	return client, err
}

func (k *kafkaLink) createTopics(ctx context.Context, c *cluster) error {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(k.server), kgo.MetadataMinAge(time.Second/4))
	if err != nil {
		return err
	}
	defer admin.Close()
	err = c.await(ctx, func() error {
		brokers, err := admin.ListBrokers(ctx)
		if err == nil && len(brokers) < 3 {
			err = fmt.Errorf("only %d of 3 brokers have started", len(brokers))
		}
		return err
	})
	if err != nil {
		return err
	}
	created, err := admin.CreateTopics(ctx, int32(k.queues), 3, nil, k.topics...)
	return errors.Join(err, created.Error())
}

func (k *kafkaLink) send(connection int, numbers []int, body func(int) []byte) error {
	for _, number := range numbers {
		topic, partition := k.place(number)
		r := &kgo.Record{Topic: k.topics[topic], Partition: partition, Value: bytes.Clone(body(number))}
		k.clients[connection].TryProduce(context.Background(), r, func(_ *kgo.Record, err error) {
			k.ledger.respond(number, err)
		})
	}
	return nil
}

func (k *kafkaLink) consume(ctx context.Context) error {
	const javaFetchWait = 500 * time.Millisecond
	consumer, err := k.open(kgo.ConsumeTopics(k.topics...), kgo.FetchMaxWait(javaFetchWait),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	k.reader.Go(func() {
		for {
			fetches := consumer.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				k.ledger.fail(fmt.Errorf("fetch: %w", err))
				return
			}
			fetches.EachRecord(func(r *kgo.Record) { k.ledger.receive(r.Value) })
		}
	})
	return nil
}

// close also deletes the topics. Otherwise the followers would keep fetching them during the next workload.
func (k *kafkaLink) close() error {
	for _, client := range k.clients {
		client.Close()
	}
	k.reader.Wait()
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(k.server))
	if err != nil {
		return err
	}
	defer admin.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	deleted, err := admin.DeleteTopics(ctx, k.topics...)
	return errors.Join(err, deleted.Error())
}
