package membership

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// Ordinal splits a node id such as raftmq-2, as a StatefulSet names its pods, into the set's name and the number.
func Ordinal(nodeID string) (set string, ordinal int, ok bool) {
	i := strings.LastIndexByte(nodeID, '-')
	n, err := strconv.ParseUint(nodeID[i+1:], 10, 16)
	if i < 0 || err != nil {
		return "", 0, false
	}
	return nodeID[:i], int(n), true
}

// SizeFile is the path of a file that holds the number of nodes that a cluster should have. It is a file, and not a
// setting, so that the number can change without a restart: a restart beside the nodes that are stopped for good could
// end the majority. "" names no file and no size.
type SizeFile string

// Read returns the number in the file.
func (f SizeFile) Read() (int, error) {
	b, err := os.ReadFile(string(f))
	if err != nil {
		return 0, err
	}
	text := strings.TrimSpace(strings.TrimPrefix(string(b), "\ufeff"))
	size, err := strconv.ParseUint(text, 10, 16)
	if err != nil || size == 0 {
		return 0, fmt.Errorf("%s holds %.40q; allowed: the number of nodes, at least 1", f, text)
	}
	return int(size), nil
}

// Surplus returns a test for the nodes that the size leaves no place for: those of self's set whose ordinal is not
// below the size. After an error the test finds none.
func (f SizeFile) Surplus(self string) (surplus func(nodeID string) bool, err error) {
	var size int
	if f != "" {
		size, err = f.Read()
	}
	own, _, _ := Ordinal(self)
	return func(nodeID string) bool {
		set, ordinal, ok := Ordinal(nodeID)
		return size > 0 && ok && set == own && ordinal >= size
	}, err
}
