package survey

import (
	"fmt"
	"time"
)

// backupLate is by how much the backup's age may exceed its interval. The alert in docs/monitoring has the same limit.
const backupLate = time.Minute

// BackupText has the place, the age and the notes of the continuous backup. It is "" if the leader has none.
func BackupText(nodes []Node) string {
	leader := Leader(nodes)
	if leader == nil || leader.Backup == nil {
		return ""
	}
	b, age := leader.Backup, "unknown"
	if b.AgeMillis >= 0 {
		age = millis(b.AgeMillis).Round(time.Second).String()
	}
	text := fmt.Sprintf("backup: %s, age %s, a point every %v\n", b.Place, age,
		millis(b.IntervalMillis).Round(100*time.Millisecond))
	for _, note := range b.Notes {
		text += "backup: " + note + "\n"
	}
	return text
}

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// backupProblems names a backup that fails or is late, and nodes that would not continue it as the leader.
func backupProblems(nodes []Node, leader *Status) (text string) {
	if leader == nil {
		return ""
	}
	switch b := leader.Backup; {
	case b == nil:
	case b.Error != "":
		text = fmt.Sprintf("%s: the backup fails: %s\n", leader.NodeID, b.Error)
	case b.AgeMillis < 0:
		text = fmt.Sprintf("%s: knows no point of the backup yet: it is listing %s, or uploading the first one\n",
			leader.NodeID, b.Place)
	case millis(b.AgeMillis-b.IntervalMillis) > backupLate:
		text = fmt.Sprintf("%s: the backup is %v behind: %s takes messages more slowly than they come, or is catching "+
			"up; look at the store and the network\n", leader.NodeID, millis(b.AgeMillis).Round(time.Second), b.Place)
	}
	if b := leader.Backup; b != nil && b.TierFaults > 0 {
		text += fmt.Sprintf("%s: %d of the objects of tiered storage cannot be read: %s; run raftmq bucket verify\n",
			leader.NodeID, b.TierFaults, b.FirstTierFault)
	}
	return text + BucketDifferences(nodes, leader)
}

// BucketDifferences has a line for each voter whose bucket is not the leader's.
func BucketDifferences(nodes []Node, leader *Status) (text string) {
	for _, n := range nodes {
		if s := n.Status; s != nil && leader.Suffrage(s.NodeID) == "voter" && backupPlace(s) != backupPlace(leader) {
			text += fmt.Sprintf("%s: has %s, and the leader %s has %s: only the leader backs up, so give all voters "+
				"the same\n", s.NodeID, backupPlace(s), leader.NodeID, backupPlace(leader))
		}
	}
	return text
}

func backupPlace(s *Status) string {
	if s.Backup == nil {
		return "no --bucket"
	}
	return "--bucket " + s.Backup.Place
}
