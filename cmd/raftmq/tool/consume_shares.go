package tool

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/transport/adminclient"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// prepare makes a reader for each queue, at the consumer group's offset. When one share is ready, it waits only a short
// time for the others, and leaves them to newShares.
func (p *printer) prepare(ctx context.Context) ([]*queueReader, error) {
	ctx, cancel := client.WithPatience(ctx, max(p.idle, cli.AdminTime))
	defer cancel()
	route, err := cli.RouteWithRetry(ctx, p.s.Cluster, p.o.topic)
	if err != nil {
		return nil, err
	}
	p.readsLite = p.o.liteTopic != ""
	if !p.readsLite && !p.o.withoutGroup {
		p.readsLite, err = adminclient.New(p.s.Cluster).Lite().IsBound(ctx, p.o.group, p.o.topic)
	}
	if p.readsLite || err != nil {
		return nil, err
	}
	shares := route.QueueDatas
	found, errs := make([][]*queueReader, len(shares)), make([]error, len(shares))
	var asking sync.WaitGroup
	for i, share := range shares {
		asking.Go(func() {
			found[i], errs[i] = p.readersOf(ctx, share, p.o.from)
			if len(found[i]) > 0 {
				time.AfterFunc(cli.Patience, cancel)
			}
		})
	}
	asking.Wait()
	readers := slices.Concat(found...)
	if err := cmp.Or(errs...); err != nil && (len(readers) == 0 || ctx.Err() == nil) {
		return nil, err
	}
	if len(readers) == 0 {
		return nil, fmt.Errorf("topic %s has no readable queue", p.o.topic)
	}
	for i, share := range shares {
		if errs[i] != nil {
			p.unreached = append(p.unreached, share.BrokerName)
			p.s.Warn("broker group " + share.BrokerName + " does not answer; its messages follow when it is back")
		}
	}
	return readers, nil
}

// newShares makes readers for the broker groups that have none. After an error the next call tries again.
func (p *printer) newShares(ctx context.Context, have []*queueReader) (readers []*queueReader) {
	asking, cancel := client.WithPatience(ctx, cli.Patience)
	defer cancel()
	route, err := p.s.Cluster.Route(asking, p.o.topic)
	if err != nil {
		return nil
	}
	for _, share := range route.QueueDatas {
		if !slices.ContainsFunc(have, func(r *queueReader) bool { return r.broker == share.BrokerName }) {
			readers = append(readers, p.lateReaders(ctx, share)...)
		}
	}
	return readers
}

// lateReaders makes the readers of a share that is new, or was not reached at the start. It returns nil after an error.
func (p *printer) lateReaders(ctx context.Context, share remoting.QueueData) []*queueReader {
	ctx, cancel := client.WithPatience(ctx, cli.Patience)
	defer cancel()
	from := cli.FromFirst
	if slices.Contains(p.unreached, share.BrokerName) {
		from = p.o.from
	}
	readers, err := p.readersOf(ctx, share, from)
	if err == nil {
		p.unreached = slices.DeleteFunc(p.unreached, func(name string) bool { return name == share.BrokerName })
	}
	return readers
}

func (p *printer) readersOf(ctx context.Context, share remoting.QueueData, from string) ([]*queueReader, error) {
	if share.Perm&remoting.PermRead == 0 {
		return nil, nil
	}
	var readers []*queueReader
	for id := range int(share.ReadQueueNums) {
		r := &queueReader{p: p, broker: share.BrokerName, id: id, asTool: p.o.noCommit}
		if err := r.findOffset(ctx, from); err != nil {
			return nil, err
		}
		readers = append(readers, r)
	}
	return readers, nil
}
