package metadata

import (
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/settings"
)

// Overrides are the values that a restored cluster has instead of those in its backup.
type Overrides struct {
	// Settings are as ChangedSettings returns them.
	Settings map[string]string
	// Retentions has the Retention of some topics.
	Retentions map[string]time.Duration
	// LiteExpirations has the least LiteExpiration of some topics.
	LiteExpirations map[string]time.Duration
}

// Empty reports whether nothing is overridden.
func (o Overrides) Empty() bool { return len(o.Settings)+len(o.Retentions)+len(o.LiteExpirations) == 0 }

// Override is not a command: use it only on tables that no running cluster uses.
func (t *catalog) Override(o Overrides) {
	for name, value := range o.Settings {
		t.own.put(SettingsNamespace, name, value)
	}
	for topic, retention := range o.Retentions {
		t.putAttribute(topic, record.RetentionAttribute, record.FormatRetention(retention))
	}
	for topic, idle := range o.LiteExpirations {
		name, value := settings.LiteExpirationAtLeast(idle)
		t.putAttribute(topic, name, value)
	}
}
