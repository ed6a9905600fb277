package main

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	largeGroups = 10
	idleTime    = 20 * time.Second
)

// watched is the large cluster with a connection to each node.
type watched struct {
	*nodes
	at []*client.Cluster
}

// large measures a cluster of 30 nodes with many topics.
func large(ctx context.Context) error {
	n, err := start(ctx, *binary, largeGroups)
	if err != nil {
		return err
	}
	defer n.close()
	w := watched{nodes: n}
	for i := range n.count() {
		w.at = append(w.at, client.NewCluster([]string{n.addr(i)}))
		defer w.at[i].Close()
	}
	began := time.Now()
	for g := range largeGroups {
		for first := g; first < *topics; first += 2000 * largeGroups {
			var names []string
			for i := first; i < min(*topics, first+2000*largeGroups); i += largeGroups {
				names = append(names, fmt.Sprintf("topic-%06d", i))
			}
			if err := w.create(ctx, g, names...); err != nil {
				return err
			}
		}
	}
	fmt.Printf("%d topics were created in %.1f s\n", *topics, time.Since(began).Seconds())
	time.Sleep(idleTime)
	before := n.processorTime()
	time.Sleep(idleTime)
	fmt.Printf("an idle node takes %.1f %% of a processor, and has %.0f MB resident without mapped files\n",
		100*(n.processorTime()-before).Seconds()/idleTime.Seconds()/float64(n.count()), w.residentMB())

	for what, news := range map[string]func(context.Context, int) (time.Duration, error){
		"a new topic, from the request":         w.newTopic,
		"a new leader, from SIGKILL of the old": w.newLeader,
	} {
		var times []time.Duration
		for turn := range *turns {
			took, err := news(ctx, turn)
			if err != nil {
				return err
			}
			times = append(times, took.Round(time.Millisecond))
		}
		fmt.Printf("%s until each node's route has it: median %v, longest %v\n", what, median(times), slices.Max(times))
	}
	return nil
}

func (w watched) create(ctx context.Context, group int, names ...string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var change api.CatalogChange
	for _, name := range names {
		var t api.CatalogTopic
		t.TopicName, t.ReadQueueNums, t.WriteQueueNums, t.Perm, t.TopicFilterType = name, 4, 4, 6, "SINGLE_TAG"
		change.Topics = append(change.Topics, t)
	}
	var refusals []api.CatalogRefusal
	err := client.Call(ctx, func(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
		return w.at[groupSize*group].InvokeBroker(ctx, groupName(group), cmd)
	}, api.ChangeCatalog, change, &refusals)
	if err == nil && len(refusals) > 0 {
		err = fmt.Errorf("%+v", refusals[0])
	}
	return err
}

func (w watched) newTopic(ctx context.Context, turn int) (time.Duration, error) {
	began, name := time.Now(), fmt.Sprint("new-", turn)
	if err := w.create(ctx, turn%largeGroups, name); err != nil {
		return 0, err
	}
	err := w.awaitRoutes(ctx, name, -1, func(string) bool { return true })
	return time.Since(began), err
}

func (w watched) newLeader(ctx context.Context, turn int) (time.Duration, error) {
	group := turn % largeGroups
	route, err := w.at[groupSize*group].Route(ctx, groupName(group))
	if err != nil {
		return 0, err
	}
	old, _ := route.Leader("")
	leader := groupSize * group
	for leader < w.count() && w.addr(leader) != old {
		leader++
	}
	began, pid := time.Now(), w.pid(leader)
	if pid == 0 {
		return 0, fmt.Errorf("the leader of %s at %s is no node of this cluster", groupName(group), old)
	} else if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		return 0, err
	}
	if err := w.awaitRoutes(ctx, groupName(group), leader, func(addr string) bool { return addr != old }); err != nil {
		return 0, err
	}
	return time.Since(began), w.script(ctx, "start", fmt.Sprint(leader+1))
}

// awaitRoutes waits until each node but one names a wanted leader in a topic's route.
func (w watched) awaitRoutes(ctx context.Context, topic string, except int, wanted func(leader string) bool) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var wg sync.WaitGroup
	for i, node := range w.at {
		wg.Go(func() {
			for ; i != except && ctx.Err() == nil; time.Sleep(25 * time.Millisecond) {
				if route, err := node.Route(ctx, topic); err == nil {
					if addr, ok := route.Leader(""); ok && wanted(addr) {
						return
					}
				}
			}
		})
	}
	wg.Wait()
	return ctx.Err()
}

var anonymousMemory = regexp.MustCompile(`RssAnon:\s*(\d+) kB`)

// residentMB is the median of the nodes.
func (w watched) residentMB() float64 {
	var sizes []float64
	for i := range w.count() {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", w.pid(i)))
		if m := anonymousMemory.FindSubmatch(status); m != nil {
			kB, _ := strconv.ParseFloat(string(m[1]), 64)
			sizes = append(sizes, kB*1024/1e6)
		}
	}
	return median(sizes)
}
