package store

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"raftmq/commitlog/platform"
)

// MemoryBytes is the memory that this process may use: the machine's, or what its container (cgroup
// v1 or v2) is limited to when that is less. 24 GiB when nothing is known (as in RocketMQ).
func MemoryBytes() int64 {
	machine, err := platform.MemoryBytes()
	if err != nil {
		machine = 24 << 30
	}
	return min(machine, memoryLimit("/", machine))
}

// memoryLimit is the least limit of this process's cgroup and those above it, none when there is none. root is where
// proc and sys are.
func memoryLimit(root string, none int64) int64 {
	b, err := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	if err != nil {
		return none
	}
	limit := none
	for line := range strings.Lines(string(b)) {
		// "4:memory:/docker/7c1e" of version 1, "0::/kubepods/pod9" of version 2
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) != 3 {
			continue
		}
		mounts, name := []string{"", "unified"}, "memory.max"
		if fields[1] != "" {
			mounts, name = []string{"memory"}, "memory.limit_in_bytes"
			if !strings.Contains(","+fields[1]+",", ",memory,") {
				continue
			}
		}
		for _, mount := range mounts {
			// Up to the mount's root: within a container that may be the cgroup itself, whatever its path says.
			for at := filepath.Clean("/" + fields[2]); ; at = filepath.Dir(at) {
				text, err := os.ReadFile(filepath.Join(root, "sys/fs/cgroup", mount, at, name))
				// "max", and in version 1 a number near the largest, mean that there is no limit.
				if n, perr := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && perr == nil &&
					n > 0 {
					limit = min(limit, n)
				}
				if at == "/" {
					break
				}
			}
		}
	}
	return limit
}
