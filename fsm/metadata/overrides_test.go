package metadata

import (
	"testing"
	"time"
)

// Restored members with different overrides form no cluster, so no combination may look like none.
func TestEveryCombinationOfOverridesCounts(t *testing.T) {
	durations := []map[string]time.Duration{nil, {"T": time.Hour}}
	for _, settings := range []map[string]string{nil, {"fileReservedTime": "1"}} {
		for _, retentions := range durations {
			for _, expirations := range durations {
				o := Overrides{Settings: settings, Retentions: retentions, LiteExpirations: expirations}
				if want := settings == nil && retentions == nil && expirations == nil; o.Empty() != want {
					t.Errorf("%+v is empty: %v", o, o.Empty())
				}
			}
		}
	}
}

func TestNoLiteTopicEndsBeforeItsOverriddenExpiration(t *testing.T) {
	const month = 30 * 24 * time.Hour
	for idle, want := range map[time.Duration]time.Duration{
		time.Minute: 15 * time.Minute, time.Hour: time.Hour, time.Hour + 1: 61 * time.Minute,
		month: month, month + 1: 0,
	} {
		tables := filled(t)
		tables.Override(Overrides{
			Retentions:      map[string]time.Duration{"T": 9 * time.Hour},
			LiteExpirations: map[string]time.Duration{"T": idle},
		})
		if got := tables.LiteExpiration("T"); got != want || tables.Retention("T") != 9*time.Hour {
			t.Errorf("%v gives the expiration %v, want %v; the retention is %v", idle, got, want, tables.Retention("T"))
		}
	}
}
