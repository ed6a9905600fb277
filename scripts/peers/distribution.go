package main

import (
	"maps"
	"math"
	"slices"
)

// distribution counts latencies by their microseconds, rounded to three significant digits.
type distribution map[uint32]int

// distributionOf leaves out the zeros, which are the messages that have not reached a stage.
func distributionOf(micros []uint32) distribution {
	d := distribution{}
	for _, value := range micros {
		unit := uint32(1)
		for value/unit >= 1000 {
			unit *= 10
		}
		if value > 0 {
			d[(value+unit/2)/unit*unit]++
		}
	}
	return d
}

func (d distribution) add(other distribution) {
	for value, count := range other {
		d[value] += count
	}
}

func (d distribution) count() (sum int) {
	for _, count := range d {
		sum += count
	}
	return sum
}

// millis returns the lowest latency that a percentage of the messages does not exceed, or 0 without messages.
func (d distribution) millis(percent float64) float64 {
	const roundingError = 1e-6
	rank := int(math.Ceil(float64(d.count())*percent/100 - roundingError))
	for _, value := range slices.Sorted(maps.Keys(d)) {
		rank -= d[value]
		if rank <= 0 {
			return float64(value) / 1000
		}
	}
	return 0
}
