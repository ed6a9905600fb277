package backup

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"raftmq/fsm/clusterid"
)

// The names of restore points and pieces carry the id of a generation, which is one history of the log. Normally that
// is the id of the broker group. A running broker group cannot change its id, so when it must begin a new generation
// in a target, the names get an id of the same form (package clusterid):
//
//	FIRST-GENERATION-afterNbyWxSUM, such as 6f1c0e5a9b3d7c42-3-after1by1x8d40be17
//
// N is the generation that the broker group has written before. W and SUM are the generation and the checksum of the
// broker group's own id, which the manifests keep. Release 0.4 therefore sorts and restores these points correctly.
var continuationSuffix = regexp.MustCompile(`-after(\d{1,18})by(\d{1,18})x([0-9a-f]{8})$`)

// continuation is what the id of such a generation says.
type continuation struct {
	after            uint64
	writerGeneration uint64
	writerSum        string
}

// continueAbove returns the id of a generation above newest, in which a broker group continues the generation former.
func continueAbove(newest, former, brokerGroupID string) string {
	return clusterid.NextWith(newest, fmt.Sprintf("after%dby%dx%s", clusterid.Generation(former),
		clusterid.Generation(brokerGroupID), Sum([]byte(brokerGroupID))))
}

func parseContinuation(id string) (c continuation, ok bool) {
	fields := continuationSuffix.FindStringSubmatch(id)
	if fields == nil {
		return c, false
	}
	c.after, _ = strconv.ParseUint(fields[1], 10, 64) // The pattern allows only numbers that fit.
	c.writerGeneration, _ = strconv.ParseUint(fields[2], 10, 64)
	c.writerSum = fields[3]
	return c, true
}

// generationOf returns the id of the generation to which a broker group adds its restore points. wroteBefore says that
// it is known to have used the target, even if its restore points have been pruned since.
func generationOf(brokerGroupID string, points []Point, wroteBefore bool) string {
	sum := Sum([]byte(brokerGroupID))
	for _, p := range slices.Backward(points) {
		c, _ := parseContinuation(p.BrokerGroupID)
		if p.BrokerGroupID == brokerGroupID || c.writerSum == sum {
			return p.BrokerGroupID
		}
	}
	if len(points) == 0 || wroteBefore {
		return brokerGroupID
	}
	// "cluster recover" does not read the backup, so the id that it gives may be too low to succeed a continuation.
	newest := points[len(points)-1].BrokerGroupID
	c, ok := parseContinuation(newest)
	if ok && clusterid.Generation(brokerGroupID) > c.writerGeneration && !clusterid.Succeeds(brokerGroupID, newest) {
		return continueAbove(newest, newest, brokerGroupID)
	}
	return brokerGroupID
}

// withoutUndone leaves out the restore points of clusters from which the original has taken the target back, such as a
// rehearsal with --replace. Only its name selects such a restore point.
func withoutUndone(points []Point) []Point {
	var kept []Point
	var low, high uint64 // The generations between these two are undone.
	for _, p := range slices.Backward(points) {
		generation := clusterid.Generation(p.BrokerGroupID)
		if low < generation && generation < high {
			continue
		}
		if c, ok := parseContinuation(p.BrokerGroupID); ok {
			low, high = c.after, generation
		}
		kept = append(kept, p)
	}
	slices.Reverse(kept)
	return kept
}

// owns reports whether a generation has written the objects with an id, or has inherited them.
func owns(generation, id string) bool { return generation == id || clusterid.Succeeds(generation, id) }
