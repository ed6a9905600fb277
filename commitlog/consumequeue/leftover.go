package consumequeue

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/platform"
)

// OpenEmpty opens a set without queues, whatever c.Dir holds. No point and no table may describe that folder any more.
func OpenEmpty(c Config) (*Set, error) {
	s := newSet(c)
	if err := s.leftovers.addAll(s.opts.Dir); err != nil {
		return nil, fmt.Errorf("consumequeue: %w", err)
	}
	if err := s.leftovers.removeFew(); err != nil {
		return nil, err
	}
	s.whole = platform.OpenForSyncfs(s.opts.Dir)
	return s, nil
}

// leftovers are the folders of queues that were dropped or have no unit below the recovery point. A kill may leave a
// hundred thousand of them, and where the file system discards freed blocks, each removal waits for the disk. So a
// start leaves many. One is removed before its queue gets files again, and all are removed before a point or a table is
// written.
type leftovers struct {
	mu       sync.Mutex // held through a removal
	dirs     map[string]struct{}
	unsynced map[string]struct{} // folders from which one was removed
}

func (l *leftovers) add(dir string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dirs == nil {
		l.dirs, l.unsynced = map[string]struct{}{}, map[string]struct{}{}
	}
	l.dirs[dir] = struct{}{}
}

// addAll adds all that the topics' folders hold, and removes what is no such folder.
func (l *leftovers) addAll(dir string) error {
	if err := (mappedfile.OS{}).MkdirAll(dir); err != nil {
		return err
	}
	topics, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, t := range topics {
		topic := filepath.Join(dir, t.Name())
		var queues []os.DirEntry
		if t.IsDir() && ValidTopic(t.Name()) {
			queues, err = os.ReadDir(topic)
		} else {
			err = os.RemoveAll(topic)
		}
		if err != nil {
			return err
		}
		for _, q := range queues {
			l.add(filepath.Join(topic, q.Name()))
		}
	}
	return nil
}

// renew gives a new queue its folder. It does so under the lock, since remove removes the folders of empty topics.
func (l *leftovers) renew(dir string) error {
	if err := l.remove(dir); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("consumequeue: %w", err)
	}
	return nil
}

// remove removes a folder if it is left over.
func (l *leftovers) remove(dir string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, left := l.dirs[dir]; !left {
		return nil
	}
	if err := os.RemoveAll(dir); err != nil {
		return fmt.Errorf("consumequeue: %w", err)
	}
	delete(l.dirs, dir)
	parent := filepath.Dir(dir)
	if os.Remove(parent) == nil { // It was the topic's last queue.
		delete(l.unsynced, parent)
		parent = filepath.Dir(parent)
	}
	l.unsynced[parent] = struct{}{}
	return nil
}

// removeAll removes them durably. A writer may remove its own folder in between.
func (l *leftovers) removeAll() error {
	l.mu.Lock()
	dirs := slices.Collect(maps.Keys(l.dirs))
	l.mu.Unlock()
	for _, dir := range dirs {
		if err := l.remove(dir); err != nil {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for dir := range l.unsynced {
		if err := syncDir(dir); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		delete(l.unsynced, dir)
	}
	return nil
}

// removeFew removes them if that is quick, since a start may need their space.
func (l *leftovers) removeFew() error {
	if len(l.dirs) > maxOpenedInBatch {
		return nil
	}
	return l.removeAll()
}
