package phrase

import "testing"

func TestPhrasesAreThoseOfTheReleases(t *testing.T) {
	for got, released := range map[string]string{
		Stopping:       " This node is stopping.",
		LeadershipLost: "leadership lost while the entry was in flight",
		OutcomeUnknown: "the outcome is unknown",
		CommandFailed:  "The command failed on this node",
		DiskFull:       "the broker's disk is full",
		MajorityFull:   "no majority could store",
		AccessDenied:   "access control: ",
		HiddenQueues:   "its queues",
		AttributeIs:    "attribute %s is %.40q: ",
		VotersDown:     "voters down: [",
		StartVoters:    "]; start them; ",
		NoRule:         "has no rule",
		NoUsers:        "has no users",
		SnapshotNotYet: "raftnode: not yet, this node still fetches what belongs to the snapshot",
	} {
		if got != released {
			t.Errorf("%q: released nodes search for %q", got, released)
		}
	}
}
