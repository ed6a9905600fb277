package adminclient

import (
	"context"
	"maps"
	"slices"

	"raftmq/transport/api"
)

// catalogBatch is how many topics or groups one request changes, and so one Raft entry. deletionBatch is lower, because
// each deletion looks at all offsets, and no send is applied meanwhile.
const catalogBatch, deletionBatch = 500, 20

// Catalog returns the topics and groups that people have made or changed, by name.
func (a *Client) Catalog(ctx context.Context) (all api.Catalog, err error) {
	c, err := a.catalogs(ctx)
	if err == nil && c == nil {
		err = Operate(ctx, a, "", api.GetCatalog, api.Empty{}, &all)
	} else if err == nil {
		all = c.merged()
	}
	return all, brokerResponseOf(err)
}

// divide returns the parts of a change by broker group, and the home group.
func (a *Client) divide(ctx context.Context, change api.CatalogChange) (*divided, string, error) {
	c, err := a.catalogs(ctx)
	if c == nil || err != nil {
		return &divided{byBroker: map[string]*api.CatalogChange{"": &change}}, "", err
	}
	return c.divide(change), c.Home, nil
}

// CheckCatalog returns all that ChangeCatalog would refuse.
func (a *Client) CheckCatalog(ctx context.Context, c api.CatalogChange) ([]api.CatalogRefusal, error) {
	d, _, err := a.divide(ctx, c)
	if err != nil {
		return nil, brokerResponseOf(err)
	}
	for broker, batch := range d.batches {
		var refusals []api.CatalogRefusal
		if err := Operate(ctx, a, broker, api.CheckCatalog, batch, &refusals); err != nil {
			return nil, brokerResponseOf(err)
		}
		d.refusals = append(d.refusals, refusals...)
	}
	return d.refusals, nil
}

// ChangeCatalog deletes groups and topics, and then stores topics and groups. It ends at the first batch that fails or
// is refused; the earlier ones stay. It may be repeated.
func (a *Client) ChangeCatalog(ctx context.Context, c api.CatalogChange) ([]api.CatalogRefusal, error) {
	d, home, err := a.divide(ctx, c)
	for broker, batch := range d.batches {
		if err == nil && len(d.refusals) == 0 {
			err = Operate(ctx, a, broker, api.ChangeCatalog, batch, &d.refusals)
		}
	}
	if err != nil || len(d.refusals) > 0 {
		return d.refusals, brokerResponseOf(err)
	}
	return nil, d.finish(ctx, a, home)
}

// batches yields the requests of a change in their order, each with its broker group.
func (d *divided) batches(yield func(broker string, batch api.CatalogChange) bool) {
	for _, parts := range []map[string]*api.CatalogChange{d.freeing, d.byBroker} {
		for _, broker := range slices.Sorted(maps.Keys(parts)) {
			for _, batch := range batchesOf(*parts[broker]) {
				if !yield(broker, batch) {
					return
				}
			}
		}
	}
}

func batchesOf(c api.CatalogChange) (batches []api.CatalogChange) {
	for part := range slices.Chunk(c.DeleteGroups, deletionBatch) {
		batches = append(batches, api.CatalogChange{DeleteGroups: part})
	}
	for part := range slices.Chunk(c.DeleteTopics, deletionBatch) {
		batches = append(batches, api.CatalogChange{DeleteTopics: part})
	}
	for part := range slices.Chunk(c.Topics, catalogBatch) {
		batches = append(batches, api.CatalogChange{Catalog: api.Catalog{Topics: part}, Hide: c.Hide})
	}
	for part := range slices.Chunk(c.Groups, catalogBatch) {
		batches = append(batches, api.CatalogChange{Catalog: api.Catalog{Groups: part}})
	}
	return batches
}

func (p *Permission) allows() bool { return p.Decision == "allow" }
