package replica

import "testing"

func TestOnlyASmallHeapGrowsBeyondTheDefault(t *testing.T) {
	for mib, want := range map[uint64]int{0: 800, 4: 800, 20: 300, 33: 100, 4096: 100} {
		if got := gcPercent(mib << 20); got != want {
			t.Errorf("a live heap of %d MiB grows by %d %%, want %d %%", mib, got, want)
		}
	}
}
