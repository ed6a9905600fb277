package resources

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/quota"
	"raftmq/transport/api"
	"raftmq/transport/auth"
)

func (a *Actions) quotaHandlers() []api.Handler {
	return []api.Handler{
		api.ListQuotas.Handler(a.ListQuotas),
		api.ChangeQuotas.Handler(a.ChangeQuotas),
	}
}

// ListQuotas serves api.ListQuotas.
func (a *Actions) ListQuotas(ctx context.Context, _ api.Empty) (api.QuotaList, error) {
	use, cmd := a.svc.Quotas.Measure(ctx), auth.RequestIn(ctx)
	list := api.QuotaList{Quotas: []api.QuotaUse{}}
	hidden := a.hiddenQuotas(cmd, use)
	for _, q := range a.tables.Quotas().All {
		if hidden[q.Name] {
			continue
		}
		// A measurement that has failed may lack the newest change.
		i, measured := slices.BinarySearchFunc(use.Quotas, q.Name, func(f quota.Figures, name string) int {
			return cmp.Compare(f.Name, name)
		})
		u := api.QuotaUse{Counting: true}
		if measured {
			u = quotaUse(use.Quotas[i], use)
		}
		u.Quota = q
		list.Quotas = append(list.Quotas, u)
	}
	return list, nil
}

// hiddenQuotas names the quotas whose figures would tell a user about a topic that the user may not see.
func (a *Actions) hiddenQuotas(cmd auth.Request, use *quota.Use) map[string]bool {
	if a.cfg.Access.SeesCluster(cmd) {
		return nil
	}
	quotas, hidden := a.tables.Quotas(), map[string]bool{}
	for _, q := range quotas.All {
		hidden[q.Name] = !a.cfg.Access.Sees(cmd, q.Name) // only a permission for a prefix covers a name with *
	}
	topics := slices.Collect(maps.Keys(use.Stored))
	for _, t := range a.sortedTopics.get(a.tables) {
		topics = append(topics, t.TopicName)
	}
	for share := range a.tables.EachOtherShare {
		topics = append(topics, share.Topic)
	}
	for _, topic := range topics {
		for _, i := range quotas.AppendMatching(nil, topic) {
			name := quotas.All[i].Name
			hidden[name] = hidden[name] || !a.cfg.Access.Sees(cmd, topic)
		}
	}
	return hidden
}

func quotaUse(f quota.Figures, use *quota.Use) api.QuotaUse {
	return api.QuotaUse{
		Quota:      f.Quota,
		Stored:     f.Stored,
		SendRate:   f.SendRate,
		Queues:     f.Queues,
		LiteTopics: f.LiteTopics,
		Slowed:     f.Slowed,
		Refused:    f.Refused,
		Refusing:   f.Refusing,
		Counting:   use.Counting,
	}
}

// ChangeQuotas serves api.ChangeQuotas.
func (a *Actions) ChangeQuotas(ctx context.Context, change command.QuotasChange) (api.Empty, error) {
	err := a.catalog.ChangeQuotas(ctx, change)
	if err == nil {
		a.svc.Quotas.Measure(ctx) // a new limit holds from the answer on
	}
	return api.Empty{}, err
}

// QuotaUses returns the last figures of the timers' share of the disk and of all quotas, without waiting. The use of a
// quota is that of all broker groups.
func (a *Actions) QuotaUses() []api.QuotaUse {
	use := a.svc.Quotas.Last()
	var list []api.QuotaUse
	if timers := use.Timers; timers.MaxStored > 0 {
		timers.Name = api.TimerShare
		list = append(list, quotaUse(timers, use))
	}
	for _, f := range use.Quotas {
		f.Stored += f.Elsewhere.Stored
		f.LiteTopics += f.Elsewhere.LiteTopics
		f.SendRate += f.Elsewhere.SendRate
		list = append(list, quotaUse(f, use))
	}
	return list
}

// LargestTopics returns the few topics that take most of the log, deleted ones too, without waiting.
func (a *Actions) LargestTopics() []api.TopicSize {
	var all []api.TopicSize
	for topic, bytes := range a.svc.Quotas.Last().Stored {
		if !record.SendForbidden([]byte(topic)) {
			all = append(all, api.TopicSize{Topic: topic, Bytes: bytes})
		}
	}
	slices.SortFunc(all, func(a, b api.TopicSize) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Topic, b.Topic))
	})
	return all[:min(len(all), 3)]
}

// QuotaTroubles returns those of QuotaUses that are nearly full or refuse, the latter first.
func (a *Actions) QuotaTroubles() []api.QuotaUse {
	list := slices.DeleteFunc(a.QuotaUses(), func(u api.QuotaUse) bool { return u.State() == api.QuotaOK })
	slices.SortStableFunc(list, func(a, b api.QuotaUse) int { return cmp.Compare(b.State(), a.State()) })
	return list
}
