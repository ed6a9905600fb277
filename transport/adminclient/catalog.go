package adminclient

import (
	"context"
	"maps"
	"slices"
	"strings"

	"raftmq/fsm/command"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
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

// ChangePermissions sets permissions and then deletes others, with one request for all that a user gets. keep has
// defaults that stay, although the deletion of a permission for the same resource takes them with it.
func (a *Client) ChangePermissions(ctx context.Context, set, remove, keep []Permission) error {
	err := a.setPermissions(ctx, set)
	if err == nil { // what denies goes last, so that nobody may do more meanwhile than before or afterwards
		err = a.deletePermissions(ctx, remove, true)
	}
	if err == nil {
		err = a.deletePermissions(ctx, remove, false)
	}
	if err == nil {
		err = a.setPermissions(ctx, keep)
	}
	return err
}

// deletePermissions deletes those of shorter names first, since an exclusive one for a longer name restricts them.
func (a *Client) deletePermissions(ctx context.Context, list []Permission, allowing bool) error {
	byLength := map[int][]Permission{}
	for _, p := range list {
		if n := 2*len(p.Resource) - 3*strings.Count(p.Resource, "*"); p.allows() == allowing {
			byLength[n] = append(byLength[n], p) // a prefix comes before the name of the same length
		}
	}
	for _, n := range slices.Sorted(maps.Keys(byLength)) {
		if err := each(byLength[n], func(_ int, p Permission) error { return a.DeletePermission(ctx, p) }); err != nil {
			return err
		}
	}
	return nil
}

func (a *Client) setPermissions(ctx context.Context, list []Permission) error {
	var users []remoting.ACLInfo
	at := map[string]int{}
	for _, p := range list {
		if _, ok := at[p.User]; !ok {
			at[p.User], users = len(users), append(users, remoting.ACLInfo{Subject: remoting.SubjectUser + p.User})
		}
		entry := remoting.PolicyEntryInfo{Resource: p.Resource, Actions: p.Actions, SourceIPs: p.Sources}
		if entry.Decision = command.DecisionDeny; p.allows() {
			entry.Decision, entry.Exclusive = command.DecisionAllow, p.Exclusive
		}
		u := &users[at[p.User]]
		u.Policies = append(u.Policies,
			remoting.PolicyInfo{PolicyType: p.policyType(), Entries: []remoting.PolicyEntryInfo{entry}})
	}
	return each(users, func(_ int, u remoting.ACLInfo) error {
		_, err := a.Manage(ctx, remoting.RequestAuthUpdateACL, u)
		return err
	})
}

func (p *Permission) allows() bool { return p.Decision == "allow" }
