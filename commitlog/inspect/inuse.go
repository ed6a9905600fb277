package inspect

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"raftmq/commitlog/platform"
)

// InUse reports whether a broker runs on the folder.
type InUse struct {
	Running bool `json:"running"`
	PID     int  `json:"pid,omitempty"`     // of the holder of the lock, 0 when unknown
	Unknown bool `json:"unknown,omitempty"` // the lock cannot be tested
}

// Used asks the kernel whether someone holds a lock on the file `lock` of a store. This sees holders in other
// containers too, and takes no lock, which could make a broker fail that starts just then. RocketMQ holds a record
// lock of its process, RaftMQ one of its open file, whose holder the kernel does not name; it has its process id in
// `abort`.
func Used(dir string) InUse {
	file, err := os.Open(filepath.Join(dir, lockName))
	if err != nil {
		return InUse{Unknown: !errors.Is(err, fs.ErrNotExist)}
	}
	defer file.Close()
	held, pid, err := platform.LockHolder(file)
	if !held {
		return InUse{Unknown: err != nil}
	}
	u := InUse{Running: true, PID: max(pid, 0)}
	if pid == -1 {
		if b, err := readHead(filepath.Join(dir, abortName), 32); err == nil {
			u.PID, _ = strconv.Atoi(strings.TrimSpace(string(b)))
		}
	}
	return u
}
