// Package simulation holds tests only: a cluster of real nodes (raftnode, state machine, store) in one process, over a
// network and disks in memory, in simulated time, under a storm of faults. DESIGN.md describes it, and
// scripts/simulate runs it for longer than go test does.
package simulation
