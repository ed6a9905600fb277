package drill

import (
	"context"
	"errors"
	"os/exec"
	"strings"
	"time"
)

// bucketOutageDrills are incidents of the bucket of tiered storage.
func bucketOutageDrills() []Drill {
	return []Drill{{
		Name:  "bucket-away",
		About: "the folder of tiered storage is gone while a segment is due and a consumer reads old messages",
		Signs: []Sign{
			{Alert: "RaftMQOffloadingStalled", status: `ffloading has stalled for`},
			{Alert: "RaftMQTieredReadsFail", status: `iered messages cannot be read`},
		},
		flags: []string{"--tiered-storage", "--backup-interval", "1s", "--file-reserved-time", "20s",
			"--clean-resource-interval", "1s", "--mapped-file-size-commit-log", "1MiB", "--max-message-size", "256KiB"},
		prepare: backupFolder,
		cause:   takeTieredMessages,
	}}
}

func takeTieredMessages(s *site) (cure func()) {
	s.raftmq("topic", "set", topic, "--retention", "1d")
	s.raftmq("topic", "create", "archive", "--queues", "1", "--retention", "1d")
	_, err := s.try("old\n", "produce", "--topic", "archive")
	s.must(err)
	sent, err := s.leader().Status(s.limited())
	s.must(err)
	s.await("the message is tiered", longest, func() error {
		now, err := s.leader().Status(s.limited())
		if err == nil && now.LogMin < sent.LogMax {
			return errors.New("it is still in the log")
		}
		return err
	})
	cure = takeBackupFolder(s)
	s.every(time.Second, func(ctx context.Context) {
		consume := exec.CommandContext(ctx, s.Binary, "consume", "--topic", "archive", "--group", "replay",
			"--from", "first", "--timeout", "3s", "--name-servers", strings.Join(s.cluster.ClientAddrs(), ";"))
		_ = consume.Run() // It gets nothing until the cure.
	})
	return cure
}
