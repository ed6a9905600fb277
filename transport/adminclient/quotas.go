package adminclient

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"raftmq/fsm/command"
	"raftmq/transport/api"
)

// QuotaService lists and changes quotas.
type QuotaService struct{ client *Client }

// Quotas returns the client's QuotaService.
func (a *Client) Quotas() QuotaService { return QuotaService{a} }

// List returns the quotas that the user may see, by name, with their use in all broker groups.
func (svc QuotaService) List(ctx context.Context) ([]api.QuotaUse, error) {
	p, err := svc.client.Placement(ctx, "")
	if err != nil {
		return nil, err
	}
	brokers, err := svc.client.covered(ctx, namesOf(p))
	if err != nil {
		return nil, err
	}
	lists := make([]api.QuotaList, len(brokers))
	if err := each(brokers, func(i int, broker string) error {
		return Operate(ctx, svc.client, broker, api.ListQuotas, api.Empty{}, &lists[i])
	}); err != nil {
		return nil, err
	}
	home := max(0, slices.Index(brokers, p.Home)) // Every other broker group has a copy of the limits.
	all := lists[home].Quotas
	for _, list := range slices.Delete(lists, home, home+1) {
		for _, q := range list.Quotas {
			if i, found := slices.BinarySearchFunc(all, q.Name, func(u api.QuotaUse, name string) int {
				return cmp.Compare(u.Name, name)
			}); found { // Each group counts the queues of all.
				sum := &all[i]
				sum.Stored += q.Stored
				sum.SendRate += q.SendRate
				sum.LiteTopics += q.LiteTopics
				sum.Slowed += q.Slowed
				sum.Refused += q.Refused
				sum.Refusing = sum.Refusing || q.Refusing
				sum.Counting = sum.Counting || q.Counting
			}
		}
	}
	return all, nil
}

// Get returns the limits of a name, which are 0 if it has no quota. It needs only the home group.
func (svc QuotaService) Get(ctx context.Context, name string) (q command.Quota, found bool, err error) {
	var list api.QuotaList
	home, err := svc.client.home(ctx)
	if err == nil {
		err = Operate(ctx, svc.client, home, api.ListQuotas, api.Empty{}, &list)
	}
	if i := slices.IndexFunc(list.Quotas, func(u api.QuotaUse) bool { return u.Name == name }); i >= 0 {
		return list.Quotas[i].Quota, true, nil
	}
	return command.Quota{Name: name}, false, err
}

// Change deletes and sets quotas, all or none. A quota that is set replaces the one of its name.
func (svc QuotaService) Change(ctx context.Context, change command.QuotasChange) error {
	home, err := svc.client.home(ctx)
	if err != nil {
		return err
	}
	err = Operate(ctx, svc.client, home, api.ChangeQuotas, change, nil)
	i := slices.IndexFunc(change.Set, func(q command.Quota) bool { return q.MaxLiteTopics > 0 })
	if err != nil || i < 0 {
		return err
	}
	stored, found, _ := svc.Get(ctx, change.Set[i].Name) // The change is made, even if it cannot be read.
	if found && stored.MaxLiteTopics == 0 {
		return fmt.Errorf("%w: it has stored the other limits, but not max-lite-topics; upgrade the cluster",
			ErrOldNode)
	}
	return nil
}
