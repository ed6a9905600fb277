package replica

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"raftmq/fsm/catalog"
	"raftmq/fsm/metadata"
	"raftmq/fsm/retention"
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
	err := catalog.Catalog{Tables: r.tables}.CheckSettings(req.Changes)
	if err != nil {
		return api.SettingsAnswer{}, err
	}
	answer.Deletion, err = r.previewDeletion(r.limitsWith(stored), r.limitsWith(changed))
	return answer, err
}

// limitsWith returns the limits under some changed settings. Only those settings turn tiered storage on: this node may
// lack the bucket, and the next leader may lack the flag.
func (r *Replica) limitsWith(changed map[string]string) retention.Limits {
	cfg := r.cfg.Settings.Running(r.cfg, changed)
	cfg.TieredStorage = changed[metadata.TieredStorageSetting] == "true"
	return cfg.Retention()
}

// previewDeletion returns nil if the new limits keep all that the former limits keep.
func (r *Replica) previewDeletion(former, limits retention.Limits) (*api.Deletion, error) {
	if !limits.Stricter(former) {
		return nil, nil
	}
	p, err := r.services.retention.Preview(limits)
	d := &api.Deletion{
		Bytes:        p.Bytes,
		LogBytes:     p.LogBytes,
		NewestMillis: p.NewestMillis,
		Unread:       operator.Unread(p.Unread),
		Tiered:       limits.Tiered,
		EndsTiering:  former.Tiered && !limits.Tiered,
	}
	if !p.Begins.IsZero() {
		d.BeginsMillis = p.Begins.UnixMilli()
	}
	if d.EndsTiering {
		d.Unkept = r.tiering.Outliving(limits.FileReservedTime)
	}
	return d, err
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
