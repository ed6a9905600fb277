package main

import (
	"context"
	"errors"
	"os"
	"time"
)

const (
	// quietTime is longer than the period at which a virtual machine returns free memory to its host.
	quietTime = 3 * time.Second
	// A sync that takes stallTime or longer is a stall.
	stallTime           = 25 * time.Millisecond
	probePause          = 10 * time.Millisecond
	longestWaitForQuiet = time.Minute
)

// awaitQuietDisk syncs a file again and again, until the disk has not stalled for quietTime. The turn before has freed
// gigabytes of files and memory. The stalls that follow would otherwise count against a system that starts quickly.
func awaitQuietDisk(ctx context.Context, path string) (err error) {
	probe, err := os.Create(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, probe.Close(), os.Remove(path)) }()
	end := time.Now().Add(longestWaitForQuiet)
	for lastStall := time.Now(); time.Since(lastStall) < quietTime && time.Now().Before(end) && ctx.Err() == nil; {
		began := time.Now()
		if _, err := probe.WriteAt([]byte{1}, 0); err != nil {
			return err
		}
		if err := probe.Sync(); err != nil {
			return err
		}
		if time.Since(began) >= stallTime {
			lastStall = time.Now()
		}
		time.Sleep(probePause)
	}
	return ctx.Err()
}
