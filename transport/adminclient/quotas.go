package adminclient

import (
	"cmp"
	"context"
	"slices"

	"raftmq/fsm/command"
	"raftmq/transport/api"
)

// Quotas lists the quotas that the user may see, by name, with their use in all broker groups.
func (a *Client) Quotas(ctx context.Context) ([]api.QuotaUse, error) {
	p, err := a.Placement(ctx, "")
	if err != nil {
		return nil, err
	}
	lists := make([]api.QuotaList, len(p.BrokerGroups))
	if err := each(p.BrokerGroups, func(i int, g api.BrokerGroupUse) error {
		return Operate(ctx, a, g.Name, api.ListQuotas, api.Empty{}, &lists[i])
	}); err != nil {
		return nil, err
	}
	home := slices.IndexFunc(p.BrokerGroups, func(g api.BrokerGroupUse) bool { return g.Name == p.Home })
	all := lists[home].Quotas
	for _, list := range slices.Delete(lists, home, home+1) {
		for _, q := range list.Quotas {
			if i, found := slices.BinarySearchFunc(all, q.Name, func(u api.QuotaUse, name string) int {
				return cmp.Compare(u.Name, name)
			}); found { // Each group counts the queues of all.
				sum := &all[i]
				sum.Stored, sum.SendRate = sum.Stored+q.Stored, sum.SendRate+q.SendRate
				sum.Slowed, sum.Refused = sum.Slowed+q.Slowed, sum.Refused+q.Refused
				sum.Refusing, sum.Counting = sum.Refusing || q.Refusing, sum.Counting || q.Counting
			}
		}
	}
	return all, nil
}

// Quota returns the limits of a name, which are 0 if it has no quota. It needs only the home group.
func (a *Client) Quota(ctx context.Context, name string) (q command.Quota, found bool, err error) {
	var list api.QuotaList
	home, err := a.home(ctx)
	if err == nil {
		err = Operate(ctx, a, home, api.ListQuotas, api.Empty{}, &list)
	}
	if i := slices.IndexFunc(list.Quotas, func(u api.QuotaUse) bool { return u.Name == name }); i >= 0 {
		return list.Quotas[i].Quota, true, nil
	}
	return command.Quota{Name: name}, false, err
}

// ChangeQuotas deletes and sets quotas, all or none. A quota that is set replaces the one of its name.
func (a *Client) ChangeQuotas(ctx context.Context, change command.QuotasChange) error {
	home, err := a.home(ctx)
	if err != nil {
		return err
	}
	return Operate(ctx, a, home, api.ChangeQuotas, change, nil)
}
