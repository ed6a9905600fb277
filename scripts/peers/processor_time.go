package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// processorTimes says who has used the processors. The compilers are a part of the servers. Stolen is the time for
// which the host of a virtual machine has kept its processors waiting.
type processorTimes struct{ Servers, Compilers, Load, Stolen time.Duration }

func (t processorTimes) since(before processorTimes) processorTimes {
	return processorTimes{
		Servers:   t.Servers - before.Servers,
		Compilers: t.Compilers - before.Compilers,
		Load:      t.Load - before.Load,
		Stolen:    t.Stolen - before.Stolen,
	}
}

func (c *cluster) processorTimes() (t processorTimes, err error) {
	t.Compilers = c.compilerTime()
	if t.Servers, err = c.cpu(); err != nil {
		return t, err
	}
	if t.Load, err = processorTime("/proc/self"); err != nil {
		return t, err
	}
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return t, err
	}
	t.Stolen, err = stolenTime(stat)
	return t, err
}

// processorTime is the CPU time of the process or thread that has this folder in /proc.
func processorTime(dir string) (time.Duration, error) {
	stat, err := os.ReadFile(filepath.Join(dir, "stat"))
	if err != nil {
		return 0, err
	}
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')'):])
	if string(fields[1]) == "Z" {
		return 0, errors.New("the process has ended")
	}
	return sumOfTicks(fields[12:14]) // user and system time
}

// stolenTime takes the content of /proc/stat, whose first line has the sums of all processors.
func stolenTime(stat []byte) (time.Duration, error) {
	const steal = 8
	line, _, _ := bytes.Cut(stat, []byte("\n"))
	fields := bytes.Fields(line)
	if len(fields) <= steal {
		return 0, fmt.Errorf("/proc/stat has no steal time in %q", line)
	}
	return sumOfTicks(fields[steal : steal+1])
}

func sumOfTicks(fields [][]byte) (sum time.Duration, err error) {
	for _, field := range fields {
		ticks, err := strconv.Atoi(string(field))
		if err != nil {
			return 0, err
		}
		sum += time.Duration(ticks) * 10 * time.Millisecond
	}
	return sum, nil
}
