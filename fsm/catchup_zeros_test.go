package fsm

import (
	"bytes"
	"os"
	"testing"

	"raftmq/fsm/command"

	"github.com/hashicorp/raft"
)

func TestZerosAreOmittedFromStagingOnlyAtTheirLevel(t *testing.T) {
	for _, level := range []command.Level{command.LevelStagedZeros - 1, command.LevelStagedZeros} {
		closing, err := command.AppendJSON(command.AppendEntryHead(nil), command.KindSegmentClose,
			command.SegmentClose{})
		if err != nil {
			t.Fatal(err)
		}
		logs := append(script(t, 9)[:3], raiseTo(t, 5, level), &raft.Log{Index: 6, Term: 1, Data: closing})
		leader, _, snapshot := leaderWithSnapshot(t, logs)
		f := openFollower(t, t.TempDir(), map[string]*follower{"leader": leader})
		f.catchUp.cfg.Piece = 8192
		f.staging.SetPieceSize(2 * testSegment)
		f.receive(t, "leader", snapshot)
		file, err := os.ReadFile(f.stagedFiles(t)[0])
		if err != nil {
			t.Fatal(err)
		}
		used := len(bytes.TrimRight(file, "\x00"))
		if omitted := used < testSegment; omitted != (level == command.LevelStagedZeros) {
			t.Errorf("at level %d, a closed segment takes %d bytes", level, used)
		}
		f.install(t, leader)
	}
}
