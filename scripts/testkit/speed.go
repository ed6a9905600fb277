package testkit

import (
	"flag"
	"fmt"
	"os"
	"strconv"
	"testing"
)

// SideBySide lets n parallel tests run at once, unless -parallel is given. It is for the TestMain of a package whose
// tests mostly wait: Go's default is one test for each processor.
func SideBySide(n int) {
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if given {
		return
	}
	if err := flag.Set("test.parallel", strconv.Itoa(n)); err != nil {
		panic(err) // package testing defines it
	}
}

// RunInMemory is m.Run for a package whose tests would mostly wait for fsync. Unless the run is exhaustive, their
// temporary folders are in memory, if the machine has room there. Otherwise they are on its disk.
func RunInMemory(m *testing.M) {
	if !Exhaustive() {
		if dir, ok := MemoryDir(); ok {
			defer os.RemoveAll(dir)
			if err := os.Setenv("TMPDIR", dir); err != nil {
				fmt.Fprintln(os.Stderr, err)
			}
		}
	}
	m.Run()
}
