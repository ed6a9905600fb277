package replica

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"raftmq/transport/api"
	"raftmq/transport/operator"
)

// showSettings serves api.GetSettings.
func (r *Replica) showSettings(_ context.Context, req api.SettingsRequest) (api.SettingsAnswer, error) {
	table, stored := r.cfg.Settings, r.tables.ChangedSettings()
	answer := api.SettingsAnswer{NodeID: r.cfg.NodeID}
	var fixed []fixedSetting
	if s, ok := r.tables.Settings(); ok {
		fixed = r.fixedSettings(s)
	}
	for _, s := range table.Current(r.cfg, stored) {
		for _, f := range fixed {
			if f.flag == s.Name && f.here != f.cluster {
				s.Value, s.ForCluster = fmt.Sprint(f.cluster), true
			}
		}
		answer.Settings = append(answer.Settings, api.NodeSetting{
			Name:       s.Name,
			Value:      s.Value,
			Own:        s.Own,
			ForCluster: s.ForCluster,
			Changes:    s.Change.String(),
		})
	}
	changed := maps.Collect(maps.All(stored))
	for _, name := range slices.Sorted(maps.Keys(req.Changes)) {
		value, err := table.CheckChange(r.cfg, changed, name, req.Changes[name])
		if err != nil {
			return api.SettingsAnswer{}, err
		}
		changed[name] = value
		if value == "" {
			delete(changed, name)
		}
	}
	limits := table.Running(r.cfg, changed).Retention()
	if !limits.Stricter(table.Running(r.cfg, stored).Retention()) {
		return answer, nil
	}
	p, err := r.services.retention.Preview(limits)
	answer.Deletion = &api.Deletion{
		Bytes:        p.Bytes,
		LogBytes:     p.LogBytes,
		NewestMillis: p.NewestMillis,
		Unread:       operator.Unread(p.Unread),
	}
	if !p.Begins.IsZero() {
		answer.Deletion.BeginsMillis = p.Begins.UnixMilli()
	}
	return answer, err
}

// logOverrides tells an operator who has changed a flag that the cluster's value counts instead.
func (r *Replica) logOverrides() {
	for _, s := range r.cfg.Settings.Current(r.cfg, r.tables.ChangedSettings()) {
		if s.Value != s.Own {
			r.logger.Warn("a value that was set for the cluster overrides this node's own", "setting", s.Name,
				"value", s.Value, "own", s.Own, "undo", "raftmq config unset "+s.Name)
		}
	}
}
