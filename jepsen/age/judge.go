package age

import (
	"slices"
	"time"
)

const (
	// allowedGrowth is the part of its level by which a series may grow, besides its noise.
	allowedGrowth = 0.05
	// leastSamples is the number of samples that a verdict needs after the warm-up.
	leastSamples = 8
)

// warmUp is the first part of a run, in which the commit log, the backup and the caches fill up. It is not judged.
func warmUp(length time.Duration) time.Duration { return length * 2 / 5 }

// firstJudged returns the index of the first sample after the warm-up, given the times of all samples.
func firstJudged(times []time.Duration) int {
	first, _ := slices.BinarySearch(times, warmUp(times[len(times)-1]))
	return first
}

// canJudge reports whether enough samples follow the warm-up.
func canJudge(times []time.Duration) bool {
	return len(times) > 0 && len(times)-firstJudged(times) >= leastSamples
}

// series has the values of one figure, with one value for each sample.
type series struct {
	name   string
	noise  float64 // by how much the level of a healthy series may differ between two times
	values []float64
}

// Outcomes of a verdict.
const (
	levelsOff = "levels off"
	grows     = "GROWS"
	tooShort  = "has too few samples"
)

// verdict compares the medians of the two halves of a series after its warm-up. Medians ignore single peaks, and the
// phase of a figure that rises and falls with each rotation.
type verdict struct {
	earlier, later, limit float64
	outcome               string
}

// judge judges a series whose samples were taken at the given times.
func (s *series) judge(times []time.Duration) verdict {
	if !canJudge(times) {
		return verdict{outcome: tooShort}
	}
	values := s.values[firstJudged(times):]
	half := len(values) / 2
	v := verdict{earlier: median(values[:half]), later: median(values[half:]), outcome: levelsOff}
	v.limit = v.earlier*(1+allowedGrowth) + s.noise
	if v.later > v.limit {
		v.outcome = grows
	}
	return v
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
