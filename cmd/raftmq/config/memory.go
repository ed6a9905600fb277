package config

import (
	"cmp"

	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/store"
	"raftmq/fsm/lite"
)

// Memory divides the memory that a node may use.
type Memory struct {
	Total int64
	// Heap is Go's soft limit. The rest is for the binary, the kernel's buffers and the page cache.
	Heap int64
	// Requests bounds the large requests that are being read or wait for their answers. Each is copied several times on
	// its way into the logs.
	Requests int64
	// Receives bounds the large answers to receives over gRPC that are not written yet.
	Receives int64
	// Backlog bounds the answers that wait for slow clients.
	Backlog int64
	// Uploads is how many pieces of the backup, of up to 16 MiB each, are uploaded at once.
	Uploads int
	// TierCache holds indexes and blocks from the bucket.
	TierCache int64
}

// Memory returns the shares of MemoryLimit, or else of the container's limit or the machine's memory.
func (c *Node) Memory() Memory {
	total := cmp.Or(c.MemoryLimit, store.MemoryBytes())
	return Memory{
		Total:     total,
		Heap:      total / 2,
		Requests:  total / 8,
		Receives:  total / 8,
		Backlog:   min(total/4, 256*setting.MiB),
		TierCache: min(total/8, 512*setting.MiB),
		Uploads:   int(max(1, min(total/(256*setting.MiB), 4))),
	}
}

// LiteTopicLimit returns MaxLiteTopics, or else as many lite topics as suit the node's memory.
func (c *Node) LiteTopicLimit() int {
	return cmp.Or(c.MaxLiteTopics, int(min(c.Memory().Total/(2*setting.KiB), lite.MostNames)))
}
