package node

import (
	"os"
	"runtime/debug"

	"raftmq/cmd/raftmq/config"

	"github.com/hashicorp/go-hclog"
)

// limitHeap makes the garbage collector work harder before the process reaches its limit, unless GOMEMLIMIT is set.
func limitHeap(memory config.Memory, logger hclog.Logger) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(memory.Heap)
	}
	logger.Info("memory", "limit-mib", memory.Total>>20, "heap-mib", debug.SetMemoryLimit(-1)>>20,
		"large-requests-mib", memory.Requests>>20)
}
