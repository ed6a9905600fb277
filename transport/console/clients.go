package console

import (
	"cmp"
	"context"
	"math"
	"slices"

	"raftmq/transport/adminclient"
)

var clientRoutes = []route{
	view("/v1/producers", "listProducers", overview, (*Console).producers, "List the connections of producers"),
	view("/v1/consumers", "listConsumers", overview, (*Console).consumers, "List the connections of consumers"),
}

// innerProducer is the group that each of RocketMQ's clients registers for itself.
const innerProducer = "CLIENT_INNER_PRODUCER"

func (c *Console) producers(ctx context.Context, r *request, q listQuery) (page[adminclient.Connection], error) {
	list := q.request()
	skip := int(r.within("after", cmp.Or(list.After, "0"), 0, math.MaxInt32-maxPage))
	if err := r.check(); err != nil {
		return page[adminclient.Connection]{}, err
	}
	found, err := c.admin.Connections().Producers(ctx)
	found = slices.DeleteFunc(found, func(p adminclient.Connection) bool {
		return p.Group == innerProducer && !list.All || !matches(list, p.Group, p.ClientID, p.Address)
	})
	end := min(skip+list.Limit, len(found))
	return pageFrom(found[:end], skip, end < len(found)), err
}

func (c *Console) consumers(ctx context.Context, _ *request, q listQuery) (page[adminclient.Connection], error) {
	found, next, err := c.admin.Connections().Consumers(ctx, q.request())
	return page[adminclient.Connection]{found, next}, err
}
