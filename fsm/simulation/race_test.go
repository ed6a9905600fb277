//go:build race

package simulation

import "runtime"

// In Go 1.26 all timers of a synctest bubble share one context of the race detector, which crashes if two threads fire
// timers at once. It still finds races on one processor, and the simulation without it uses all of them.
func init() { runtime.GOMAXPROCS(1) }
