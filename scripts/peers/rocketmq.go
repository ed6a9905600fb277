package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
)

const rocketMQVersion = "5.5.0"

var rocketMQJars = jars{"rocketmq", "scripts/peers/java/rocketmq.xml", rocketMQVersion}

// rocketMQ is a name server, a master and a slave.
type rocketMQ struct{ masterRole, flushDiskType string }

func (r rocketMQ) as(name string) system {
	return system{name: name, fetch: rocketMQJars.fetch, start: r.start, jvm: true, scheduled: true}
}

func (r rocketMQ) start(ctx context.Context, c *cluster) (sender, error) {
	if !isolated() {
		return nil, errors.New("it needs root, for a network namespace: its replication port listens on all addresses")
	}
	if c.delay > 0 {
		return nil, errors.New("it has no --delay: its slave cannot be told to connect to a forwarder")
	}
	port := c.ports(10)
	b := broker{machine: c.machine, nameServer: loopback(port)}
	c.addresses = []string{b.nameServer}
	c.connect = b.connect
	master, slave := port+3, port+7 // a broker also takes the ports P-2 and P+1
	c.internal = append(c.internal, master+1)
	common := "brokerName=broker-a brokerIP1=127.0.0.1 brokerIP2=127.0.0.1 namesrvAddr=" + b.nameServer +
		" diskMaxUsedSpaceRatio=95 flushDiskType=" + r.flushDiskType
	err := errors.Join(
		launchRocketMQ(c, "namesrv.NamesrvStartup", port, ""),
		launchRocketMQ(c, "broker.BrokerStartup", master, common+" brokerId=0 brokerRole="+r.masterRole),
		launchRocketMQ(c, "broker.BrokerStartup", slave, common+" brokerId=1 brokerRole=SLAVE"))
	if err == nil {
		err = c.await(ctx, func() error { return awaitSlave(ctx, c) })
	}
	if err == nil {
		err = c.await(ctx, func() error { return b.createTopic(ctx) })
	}
	return b.send, err
}

func awaitSlave(ctx context.Context, c *cluster) error {
	connections, err := c.sent(ctx)
	if err == nil && len(connections) == 0 {
		err = errors.New("the slave has not connected to the master")
	}
	return err
}

// launchRocketMQ starts a process with settings that are separated by spaces.
func launchRocketMQ(c *cluster, class string, port int, settings string) error {
	home := c.path(port) // the store and the logs are below it
	settings = strings.ReplaceAll(fmt.Sprintf("listenPort=%d %s ", port, settings), " ", "\n")
	if err := os.WriteFile(home+".properties", []byte(settings), 0o644); err != nil {
		return err
	}
	const withoutTLS = "-Dtls.server.mode=disabled" // Making itself a certificate takes seconds.
	return c.launch(rocketMQCommand(home, withoutTLS, "org.apache.rocketmq."+class, "-c", home+".properties")...)
}

// rocketMQCommand returns the command of a JVM with RocketMQ's jars and further arguments.
func rocketMQCommand(home string, more ...string) []string {
	args := []string{"env", "ROCKETMQ_HOME=" + home, "java", "-Xms1g", "-Xmx1g", "-XX:+UseG1GC", keepCompilers,
		"-XX:MaxDirectMemorySize=2g", "-Duser.home=" + home, "-cp", rocketMQJars.classPath(),
		// It refuses messages on a disk that is nine tenths full, however much is free.
		"-Drocketmq.broker.diskSpaceWarningLevelRatio=0.99", "-Drocketmq.broker.diskSpaceCleanForciblyRatio=0.99"}
	for _, inner := range []string{"java.nio", "java.lang", "sun.nio.ch", "jdk.internal.ref"} {
		args = append(args, "--add-opens=java.base/"+inner+"=ALL-UNNAMED")
	}
	return append(args, more...)
}
