package console

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"raftmq/transport/adminclient"
	"raftmq/transport/api"
)

// matches reports whether one of some texts contains the match of a list, in any case.
func matches(list api.ListRequest, texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool {
		return strings.Contains(strings.ToLower(text), strings.ToLower(list.Match))
	})
}

// innerProducer is the group that each of RocketMQ's clients registers for itself.
const innerProducer = "CLIENT_INNER_PRODUCER"

func (c *Console) producers(ctx context.Context, r *request) (any, error) {
	list := r.list()
	skip := int(r.within("after", cmp.Or(list.After, "0"), 0, math.MaxInt32-maxPage))
	if err := r.check(); err != nil {
		return nil, err
	}
	found, err := c.admin.Connections().Producers(ctx)
	found = slices.DeleteFunc(found, func(p adminclient.Connection) bool {
		return p.Group == innerProducer && !list.All || !matches(list, p.Group, p.ClientID, p.Address)
	})
	end := min(skip+list.Limit, len(found))
	return pageFrom(found[:end], skip, end < len(found)), err
}

func (c *Console) consumers(ctx context.Context, r *request) (any, error) {
	list := r.list()
	if err := r.check(); err != nil {
		return nil, err
	}
	found, next, err := c.admin.Connections().Consumers(ctx, list)
	return page[adminclient.Connection]{found, next}, err
}
