package simulation

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"raftmq/commitlog/faultfile"
	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/store"
	"raftmq/fsm"
)

// storeFiles is the store's file system. The store makes and removes the folders of consume queues outside of it, so a
// marker in the real folder shows whether the files in memory still exist.
type storeFiles struct{ *faultfile.FS }

func (f storeFiles) ReadDir(dir string) ([]mappedfile.Entry, error) {
	if !strings.Contains(dir, "/consumequeue/") {
		return f.FS.ReadDir(dir)
	}
	marker := filepath.Join(dir, "in-memory")
	if _, err := os.Stat(marker); err != nil {
		err := f.MkdirAll(dir)
		for _, path := range f.Files(dir) {
			err = errors.Join(err, f.Remove(path))
		}
		if err = errors.Join(err, f.SyncDir(dir)); err == nil {
			err = os.WriteFile(marker, nil, 0o644)
		}
		if err != nil {
			return nil, err
		}
	}
	return f.FS.ReadDir(dir)
}

// pausingStore is the store as the state machine sees it. Calls pause here, because the store holds mutexes while it
// calls its file system. A dead process no longer reaches its store.
type pausingStore struct {
	*store.Store
	p *process
}

func (s pausingStore) BeginEntry(index, term uint64) error {
	if !s.p.spend(inStore, 0) {
		return errDead
	}
	return s.Store.BeginEntry(index, term)
}

func (s pausingStore) EndEntry() error {
	if !s.p.spend(inStore, 0) {
		return errDead
	}
	if err := s.Store.EndEntry(); err != nil {
		return err
	}
	s.p.checkEnd(s.Position())
	return nil
}

func (s pausingStore) Publish() {
	if s.p.spend(inStore, 0) {
		s.Store.Publish()
	}
}

func (s pausingStore) FlushAll() error {
	if !s.p.spend(inStore, s.p.w.fsync) {
		return errDead
	}
	return s.Store.FlushAll()
}

func (s pausingStore) Install(from, to int64) (store.Installer, error) {
	if !s.p.spend(inStore, s.p.w.fsync) {
		return nil, errDead
	}
	in, err := s.Store.Install(from, to)
	return pausingInstaller{in, s.p}, err
}

type pausingInstaller struct {
	store.Installer
	p *process
}

func (in pausingInstaller) Commit(at store.Position) error {
	if !in.p.spend(inStore, in.p.w.fsync) {
		return errDead
	}
	return in.Installer.Commit(at)
}

// logSource is a peer's commit log, reached over the network.
type logSource struct {
	p    *process
	peer *machine
}

func (p *process) dialLog(_ context.Context, nodeID string) (fsm.LogSource, error) {
	return logSource{p, p.w.machineAt(nodeID)}, nil
}

// ask reads from the peer's store. It gives up with the context, also while the peer is paused.
func ask[T any](ctx context.Context, s logSource, pin int64, read func(*store.Store) (T, error)) (none T, _ error) {
	var value T
	done := make(chan error, 1)
	go func() {
		peer, err := s.p.reach(s.peer)
		if err != nil {
			done <- err
			return
		}
		peer.store.Pin(s.p.name, pin)
		if value, err = read(peer.store); errors.Is(err, store.ErrRange) {
			err = fmt.Errorf("%w: %w", fsm.ErrSourceOutside, err)
		}
		done <- cmp.Or(s.p.hear(peer), err)
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

func (s logSource) Range(ctx context.Context, off, n int64) ([]byte, error) {
	return ask(ctx, s, off, func(peer *store.Store) ([]byte, error) {
		b, err := peer.LogBytes(off, int(n))
		defer b.Release()
		return bytes.Join(b.Bufs, nil), err
	})
}

func (s logSource) Sum(ctx context.Context, from, to int64) (sum uint32, low int64, err error) {
	type answer struct {
		sum uint32
		low int64
	}
	a, err := ask(ctx, s, from, func(peer *store.Store) (answer, error) {
		sum, err := peer.LogSum(from, to)
		return answer{sum, peer.Stats().FileMin}, err
	})
	return a.sum, a.low, err
}

func (s logSource) Close() error {
	var peer *process
	s.p.w.locked(func() { peer = s.peer.process })
	if peer != nil {
		peer.store.Unpin(s.p.name)
	}
	return nil
}
