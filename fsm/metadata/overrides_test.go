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
