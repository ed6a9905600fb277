package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sync/errgroup"
)

var kafkaJars = jars{"kafka", "scripts/peers/java/kafka.xml", "4.4.0"}

// kafka is three nodes, each a broker and a controller. With acks=all, a send waits for all replicas that are in sync.
type kafka struct {
	compression string // the producer's compression.type
	fsync       bool   // after each write; as it comes, Kafka does not fsync messages
}

func (k kafka) as(name string) system {
	return system{name: name, fetch: kafkaJars.fetch, start: k.start, jvm: true, scheduled: true}
}

func (k kafka) start(ctx context.Context, c *cluster) (sender, error) {
	port := c.ports(9) // for each node those of clients, replication and its controller
	var formatting errgroup.Group
	for node := range 3 {
		if err := k.configure(c, port, node); err != nil {
			return nil, err
		}
		formatting.Go(func() error {
			_, err := output(ctx, "java", "-XX:TieredStopAtLevel=1", "-cp", kafkaJars.classPath(),
				"kafka.tools.StorageTool", "format", "-t", "cGVlcnMtb2YtcmFmdG1xIQ", "-c", c.path(node, ".properties"))
			return err
		})
	}
	if err := formatting.Wait(); err != nil {
		return nil, err
	}
	for node := range 3 {
		err := c.launch("java", "-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", // as its script has
			"-XX:InitiatingHeapOccupancyPercent=35", "-cp", kafkaJars.classPath(), "kafka.Kafka",
			c.path(node, ".properties"))
		if err != nil {
			return nil, err
		}
	}
	if len(c.workloads) > 0 { // They need no Java client.
		c.connect = connectKafka(c, loopback(port), k.compression)
		return nil, nil
	}
	client, err := c.javaClient(ctx, "SendKafka", kafkaJars)
	if err != nil {
		return nil, err
	}
	target := loopback(port) + "/" + k.compression
	c.tidy = func() error { // it cannot be started anew when it has filled the disk, so each turn has a new topic
		_, err := client.ask("renew", target)
		return err
	}
	return func(_ context.Context, l load) (result, error) { return client.send(target, l) }, c.tidy()
}

func (k kafka) configure(c *cluster, first, node int) error {
	port := first + 3*node
	replication, err := c.between(port + 1)
	if err != nil {
		return err
	}
	var voters []string
	for i := range 3 {
		voters = append(voters, fmt.Sprint(i, "@", loopback(first+3*i+2)))
	}
	text := fmt.Sprintf(`process.roles=broker,controller
node.id=%d
log.dirs=%s
controller.quorum.voters=%s
listeners=CLIENT://%s,NODE://%s,CONTROLLER://%s
advertised.listeners=CLIENT://%[4]s,NODE://%[7]s
listener.security.protocol.map=CLIENT:PLAINTEXT,NODE:PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=NODE
controller.listener.names=CONTROLLER
min.insync.replicas=2
auto.create.topics.enable=false
log.initial.task.delay.ms=0
log.segment.delete.delay.ms=100
`, node, c.path("data", node), strings.Join(voters, ","), loopback(port), loopback(port+1), loopback(port+2),
		replication)
	if k.fsync {
		text += "log.flush.interval.messages=1\n"
	}
	return os.WriteFile(c.path(node, ".properties"), []byte(text), 0o644)
}
