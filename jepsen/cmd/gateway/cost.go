package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/workload"
	"raftmq/transport/gateway"
)

// idle measures the processor time of three nodes without and with gateways, which all run in this process.
func (o *options) idle(ctx context.Context) error {
	c, err := cluster.Start(ctx, cluster.Config{Dir: o.dir, Binary: o.binary})
	if err != nil {
		return err
	}
	defer c.Close()
	sleep(ctx, 5*time.Second)
	without := percentOfCore(ctx, c, o.duration/4)
	for range o.gateways {
		g, err := gateway.Start(gateway.Config{NameServers: c.ClientAddrs(), Address: "127.0.0.1:0"})
		if err != nil {
			return err
		}
		defer g.Close()
		for g.Ready() != nil && ctx.Err() == nil {
			time.Sleep(time.Millisecond)
		}
	}
	with := percentOfCore(ctx, c, o.duration)
	for i, n := range c.Nodes() {
		fmt.Printf("%s: %.1f %% of a core without gateways, %.1f %% with %d\n", n.ID, without[i], with[i], o.gateways)
	}
	return ctx.Err()
}

func percentOfCore(ctx context.Context, c *cluster.Cluster, d time.Duration) (percent []float64) {
	for _, n := range c.Nodes() {
		percent = append(percent, ticks(n.PID()))
	}
	sleep(ctx, d)
	for i, n := range c.Nodes() {
		percent[i] = (ticks(n.PID()) - percent[i]) / d.Seconds()
	}
	return percent
}

// ticks returns the processor time of a process in hundredths of a second, or NaN if the process has ended.
func ticks(pid int) float64 {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return math.NaN()
	}
	_, rest, _ := strings.Cut(string(stat), ") ")
	user, _ := strconv.ParseFloat(strings.Fields(rest)[11], 64)
	system, _ := strconv.ParseFloat(strings.Fields(rest)[12], 64)
	return user + system
}

// memory measures a gateway whose connections each send up to 20 messages of 1 KiB per second.
func (o *options) memory(ctx context.Context) error {
	c, err := cluster.Start(ctx, cluster.Config{Dir: o.dir, Binary: o.binary, Gateways: 1})
	if err != nil {
		return err
	}
	defer c.Close()
	if err := workload.CreateTopic(ctx, c.ClientAddrs(), sentTopic, queues); err != nil {
		return err
	}
	sending, cancel := context.WithTimeout(ctx, o.duration)
	defer cancel()
	var wg sync.WaitGroup
	var sent atomic.Int64
	for i := range o.connections {
		s := workload.NewPatientRawSender(c.BrokerAddrs(), fmt.Sprint("p", i), sentTopic, int32(i%queues), patience)
		defer s.Close()
		wg.Go(func() {
			for sleep(sending, sendEvery) {
				if _, err := s.Send(ctx, workload.NewMessage("m", 1024)); err == nil {
					sent.Add(1)
				}
			}
		})
	}
	wg.Wait()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.Gateways()[0].PID()))
	fmt.Printf("the gateway after %d sends on %d connections:\n", sent.Load(), o.connections)
	for _, line := range regexp.MustCompile(`(VmHWM|VmRSS|RssAnon|RssFile):.*`).FindAll(status, -1) {
		fmt.Printf("  %s\n", line)
	}
	return err
}
