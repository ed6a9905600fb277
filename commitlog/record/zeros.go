package record

import "bytes"

// OnlyZeros reports whether log bytes are all zero, as most of a segment is that was closed early.
func OnlyZeros(p []byte) bool {
	return len(p) == 0 || p[0] == 0 && bytes.Equal(p[:len(p)-1], p[1:])
}

// zerosEase is how many times as fast as other bytes zeros may be copied.
const zerosEase = 16

// CopyCost returns as how many bytes a part of the log counts for the speed of a copy. Zeros are neither sent nor
// stored, but they are still read and summed.
func CopyCost(p []byte) int {
	if OnlyZeros(p) {
		return len(p) / zerosEase
	}
	return len(p)
}
