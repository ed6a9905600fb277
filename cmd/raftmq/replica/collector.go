package replica

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// Remoting allocates almost nothing, but the gRPC library allocates kilobytes for each call. Go collects whenever the
// heap has doubled, which would be many times a second for a node's small heap.
const (
	// smallHeapGrowth is how far a small heap may grow between two collections. The memory limit still applies.
	smallHeapGrowth = 64 << 20
	// The growth of the heap between two collections is a multiple of Go's default, up to mostGCPercent.
	defaultGCPercent, mostGCPercent = 100, 800
)

// collectLessOften lets a small heap grow further from now on, unless GOGC is set. A large heap grows as by default.
var collectLessOften = sync.OnceFunc(func() {
	if os.Getenv("GOGC") == "" {
		adjustCollector(defaultGCPercent)
	}
})

// adjustCollector runs again after the next collection.
func adjustCollector(before int) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}}
	metrics.Read(samples)
	percent := gcPercent(samples[0].Value.Uint64() + samples[1].Value.Uint64())
	if percent != before { // Each change stops all goroutines for a moment.
		debug.SetGCPercent(percent)
	}
	runtime.AddCleanup(new(*byte), adjustCollector, percent)
}

func gcPercent(liveBytes uint64) int {
	multiple := min(smallHeapGrowth/max(liveBytes, 1), mostGCPercent/defaultGCPercent)
	return defaultGCPercent * int(max(multiple, 1))
}
