package mappedfile

import (
	"errors"
	"io"

	"raftmq/commitlog/platform"
)

// IsHole reports whether the file system is known to have no data for [from, to), which lies within one file.
func (q *Queue) IsHole(from, to int64) (hole bool) {
	_ = q.eachPart(q.list(), from, to, func(h Handle, at, n int64) error { // After an error, nothing is known.
		file, ok := h.(*osHandle)
		if !ok {
			return nil
		}
		info, err := file.file.Stat()
		if err != nil || info.Size() < at+n { // Another program has truncated the file.
			return err
		}
		data, err := platform.NextData(file.file, at)
		hole = errors.Is(err, io.EOF) || err == nil && data >= at+n
		return nil
	})
	return hole
}
