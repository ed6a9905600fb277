package survey

import (
	"strings"
	"testing"

	"raftmq/transport/api"
)

func TestBackupProblems(t *testing.T) {
	aged := func(millis int64, failure string) *api.BackupStatus {
		return &api.BackupStatus{Place: "s3://b", IntervalMillis: 10_000, AgeMillis: millis, Error: failure}
	}
	for _, c := range []struct {
		leader, follower *api.BackupStatus
		want             string
	}{
		{nil, nil, ""},
		{aged(70_000, ""), aged(-1, ""), ""},
		{aged(71_000, ""), aged(-1, ""), "n1: the backup is 1m11s behind"},
		{aged(-1, ""), aged(-1, ""), "n1: knows no point"},
		{aged(5, "it is full"), aged(-1, ""), "n1: the backup fails: it is full"},
		{aged(5, ""), nil, "n2: has no --bucket, and the leader n1 has --bucket s3://b"},
		{nil, aged(-1, ""), "n2: has --bucket s3://b, and the leader n1 has no --bucket"},
	} {
		var leader, follower Status
		leader.NodeID, leader.Backup, follower.NodeID, follower.Backup = "n1", c.leader, "n2", c.follower
		leader.Peers = []api.PeerStatus{{NodeID: "n1", Suffrage: "voter"}, {NodeID: "n2", Suffrage: "voter"}}
		got := backupProblems([]Node{{Status: &leader}, {Status: &follower}, {}}, &leader)
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
