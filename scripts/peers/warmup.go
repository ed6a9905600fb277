package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	// warmCompilers is the share of a core that the compilers of a system's JVMs use at most when they are warm.
	warmCompilers = 0.05
	// keepCompilers stops a JVM from ending idle compiler threads, whose time would then be missing.
	keepCompilers = "-XX:-UseDynamicNumberOfCompilerThreads"
	warmupPiece   = 5 * time.Second
	// longestWarmup is for JVMs that have just started, and longestRewarming for a further workload.
	longestWarmup, longestRewarming = 5 * time.Minute, time.Minute
)

// warmUp runs the workload without measuring it, on the topics and connections of the turn.
func (t *turn) warmUp(ctx context.Context, g *generator) error {
	c, rate := t.cluster, t.Workload.Rate
	// The first message of a queue makes its files.
	first := schedule{rate: rate, messages: max(t.Workload.Topics, queuesOfOneTopic), inFlight: 8, overtime: time.Hour}
	if err := g.run(ctx, first); err != nil {
		return err
	}
	if t.jvm && !c.warm {
		c.warm = true
		// A JVM compiles a method after a number of calls, so the high rate warms it sooner.
		if err := t.warmJVMs(ctx, g, cmp.Or(c.rate, highRate), cmp.Or(c.jvmWarmup, longestWarmup)); err != nil {
			return err
		}
	}
	if t.jvm && c.jvmWarmup == 0 {
		return t.warmJVMs(ctx, g, rate, longestRewarming)
	}
	return g.run(ctx, warmupSchedule(rate, c.warmup))
}

func warmupSchedule(rate int, d time.Duration) schedule {
	return schedule{rate: rate, messages: messagesIn(d, rate), inFlight: 1024}
}

// warmJVMs sends for a time. Without --jvm-warmup, it ends as soon as the compilers have little left to do.
func (t *turn) warmJVMs(ctx context.Context, g *generator, rate int, limit time.Duration) error {
	for end := time.Now().Add(limit); time.Now().Before(end); {
		began, before := time.Now(), t.cluster.compilerTime()
		if err := g.run(ctx, warmupSchedule(rate, min(warmupPiece, limit))); err != nil {
			return err
		}
		share := float64(t.cluster.compilerTime()-before) / float64(time.Since(began))
		fmt.Fprintf(os.Stderr, "warm-up: the compilers of %s use %.2f of a core\n", t.System, share)
		if share < warmCompilers && t.cluster.jvmWarmup == 0 {
			break
		}
	}
	return nil
}

// compilerTime is the processor time of the JVMs' compiler threads. It ignores threads that have ended.
func (c *cluster) compilerTime() (sum time.Duration) {
	for _, pid := range c.running() {
		sum += compilerTimeOf(pid)
	}
	return sum
}

func compilerTimeOf(pid int) (sum time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid)) // The pattern is valid.
	for _, thread := range threads {
		name, _ := os.ReadFile(filepath.Join(thread, "comm"))
		if strings.Contains(string(name), "CompilerThre") {
			used, _ := processorTime(thread)
			sum += used
		}
	}
	return sum
}
