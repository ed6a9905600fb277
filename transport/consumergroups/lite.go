package consumergroups

import "raftmq/transport/api"

// LiteLag returns the figures of a bound consumer group, and the zero value for all other consumer groups.
func (gs *Groups) LiteLag(group string) api.LiteLag {
	parent := gs.tables.BoundParent(group)
	if parent == "" {
		return api.LiteLag{}
	}
	b, err := gs.svc.LiteBacklog(group, parent)
	if err != nil {
		return api.LiteLag{Parent: parent, Unknown: true}
	}
	lag := api.LiteLag{
		Parent:     parent,
		Subscribed: b.Subscribed.Messages,
		Others:     b.Others.Messages,
		Names:      b.Subscribed.Names + b.Others.Names,
		InFlight:   b.InFlight,
		Retrying:   b.Retrying,
		LagMillis:  gs.ageMillis(b.Subscribed.OldestMillis),
		Expired:    b.Expired,
	}
	if _, online, _ := gs.cfg.Clients.Lookup([]byte(group), nil); !online {
		lag.LagMillis = max(lag.LagMillis, gs.ageMillis(b.Others.OldestMillis))
	}
	return lag
}

func (gs *Groups) ageMillis(stored int64) int64 {
	if stored == 0 {
		return 0
	}
	return max(gs.svc.Now().UnixMilli()-stored, 0)
}
