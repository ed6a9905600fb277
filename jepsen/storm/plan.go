package storm

import (
	"math/rand/v2"
	"slices"
)

// round is the plan of one round. It depends on the seed alone; which node leads then does not.
type round struct {
	fault *fault // strikes the leader
	// second strikes a follower at the same time and lasts for secondFor Raft timeouts; nil for none.
	second    *fault
	secondFor float64
	choice    int  // picks among nodes and among the variants of a fault
	inFlight  int  // requests that are sent to the leader right before the fault
	early     int  // requests that are sent to it right after the fault has struck
	waiting   int  // requests that are sent to it right before the fault is healed
	outrun    bool // the fault lasts until the new leader has compacted its log, so that the victim needs a snapshot
	hurry     bool // the next round begins before the victim has caught up
}

// mostWaiting is the largest number of requests, each on its own connection, that wait at a victim.
const mostWaiting = 32

// planner draws the rounds of one cluster.
type planner struct {
	rng     *rand.Rand
	lots    []*fault // each fault as often as its weight in this cluster's mix says
	seconds []*fault
}

func newPlanner(seed uint64, cluster int, faults []*fault) *planner {
	p := &planner{rng: rand.New(rand.NewPCG(seed, uint64(cluster)))}
	for _, f := range faults {
		p.lots = append(p.lots, slices.Repeat([]*fault{f}, f.weight*(1+p.rng.IntN(3)))...)
		if f.atFollower {
			p.seconds = append(p.seconds, f)
		}
	}
	return p
}

func (p *planner) next() round {
	chance := func(percent int) bool { return p.rng.IntN(100) < percent }
	r := round{
		fault:   p.lots[p.rng.IntN(len(p.lots))],
		choice:  p.rng.IntN(1 << 20),
		waiting: 1 + p.rng.IntN(mostWaiting),
	}
	// Some races need a victim whose log ends where the others' logs end, so many rounds have nothing in flight.
	if chance(35) {
		r.inFlight = 1 + p.rng.IntN(8)
	}
	if chance(35) {
		r.early = 1 + p.rng.IntN(8)
	}
	if r.fault.alone {
		return r
	}
	r.outrun, r.hurry = chance(3), chance(30)
	if len(p.seconds) > 0 && chance(15) {
		r.second, r.secondFor = p.seconds[p.rng.IntN(len(p.seconds))], 4*p.rng.Float64()
	}
	return r
}
