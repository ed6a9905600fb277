package drill

import (
	"errors"
	"os"
	"path/filepath"
)

func lostObjectDrill() Drill {
	return Drill{
		Name:  "object-lost",
		About: "an object of tiered storage is removed from the bucket",
		Signs: []Sign{{Alert: "RaftMQTierObjectsLost", status: `objects of tiered storage cannot be read`}},
		flags: []string{"--tiered-storage", "--backup-interval", "100ms", "--file-reserved-time", "20s",
			"--clean-resource-interval", "1s", "--mapped-file-size-commit-log", "1MiB", "--max-message-size", "256KiB"},
		prepare: backupFolder,
		cause:   takeTieredObject,
	}
}

func takeTieredObject(s *site) (cure func()) {
	s.raftmq("topic", "set", topic, "--retention", "1d")
	var firstObjects []string
	s.await("a segment is tiered", longest, func() error {
		firstObjects, _ = filepath.Glob(filepath.Join(s.dir, "backup", "tier", "*_1_????????")) // The pattern is valid.
		if len(firstObjects) < 2 {
			return errors.New("the upload of the next segment has not begun")
		}
		return nil
	})
	aside := filepath.Join(s.dir, "lost-object")
	s.must(os.Rename(firstObjects[0], aside))
	return func() { s.must(os.Rename(aside, firstObjects[0])) }
}
