package simulation

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"

	"raftmq/fsm/raftlog"

	"github.com/hashicorp/raft"
)

// Keys of hashicorp/raft in the stable store.
const (
	keyTerm     = "CurrentTerm"
	keyVoteTerm = "LastVoteTerm"
)

var errWrite = errors.New("the simulated disk fails")

// raftDisk is what is durable of a node's Raft log, stable store and snapshots.
type raftDisk struct {
	entries   []*raft.Log
	numbers   map[string]uint64
	values    map[string][]byte
	snapshots []snapshot // the newest first
	created   int        // snapshots ever
}

type snapshot struct {
	meta raft.SnapshotMeta
	data []byte
}

func newRaftDisk() *raftDisk {
	return &raftDisk{numbers: map[string]uint64{}, values: map[string][]byte{}}
}

func (d *raftDisk) clone() *raftDisk {
	return &raftDisk{slices.Clone(d.entries), maps.Clone(d.numbers), maps.Clone(d.values), slices.Clone(d.snapshots),
		d.created}
}

func (d *raftDisk) bounds() (first, last uint64) {
	if len(d.entries) == 0 {
		return 0, 0
	}
	return d.entries[0].Index, d.entries[len(d.entries)-1].Index
}

func (d *raftDisk) entry(index uint64) *raft.Log {
	if first, last := d.bounds(); last > 0 && first <= index && index <= last {
		return d.entries[index-first]
	}
	return nil
}

// covered is the last entry in the newest snapshot.
func (d *raftDisk) covered() position {
	if len(d.snapshots) == 0 {
		return position{}
	}
	return position{d.snapshots[0].meta.Index, d.snapshots[0].meta.Term}
}

// end is the last entry in the log or in a snapshot.
func (d *raftDisk) end() position {
	if _, last := d.bounds(); last > d.covered().index {
		return positionOf(d.entry(last))
	}
	return d.covered()
}

// has reports whether the log has an entry, or a snapshot reaches its index.
func (d *raftDisk) has(at position) bool {
	e := d.entry(at.index)
	return e != nil && e.Term == at.term || d.covered().index >= at.index
}

func (d *raftDisk) String() string {
	first, last := d.bounds()
	s := fmt.Sprintf("term %d, snapshot at %v, log %d to %d:", d.numbers[keyTerm], d.covered(), first, last)
	for _, e := range d.entries[max(0, len(d.entries)-12):] {
		s += " " + positionOf(e).String()
	}
	return s
}

// write is one synced write of Raft's. It takes effect at one moment within the call, so a crash during the call may
// leave it on the disk or not. risk is the chance that the power fails right after that moment: it is high for the rare
// writes that are one of several steps.
func (p *process) write(risk float64, effectLocked func() error) (err error) {
	w := p.w
	p.spend(inRaftDisk, w.fsync)
	w.mu.Lock()
	fails := p.failWrite
	p.failWrite = false
	if !fails || w.luck.chance(0.5) {
		err = effectLocked()
	}
	if err != nil && !p.dead {
		w.failLocked(checkRuns, "%s: %v", p.name, err)
	}
	p.crashIn--
	crashes := p.crashIn == 0
	if w.stormy && p.machine.process == p && w.luck.chance(risk) {
		w.tally.faults["power loss between two writes of Raft's"]++
		crashes = true
	}
	if crashes {
		p.doomLocked()
	}
	w.mu.Unlock()
	if crashes {
		<-p.gone
	}
	p.spend(inRaftDisk, 0)
	if fails {
		return errWrite
	}
	return err
}

// logStore follows raft-wal's rules: it has no gaps, and only a prefix or a suffix can be deleted.
type logStore struct{ p *process }

func (s logStore) FirstIndex() (first uint64, _ error) {
	s.p.w.locked(func() { first, _ = s.p.disk.bounds() })
	return first, nil
}

func (s logStore) LastIndex() (last uint64, _ error) {
	s.p.w.locked(func() { _, last = s.p.disk.bounds() })
	return last, nil
}

func (s logStore) GetLog(index uint64, l *raft.Log) error {
	s.p.w.mu.Lock()
	defer s.p.w.mu.Unlock()
	e := s.p.disk.entry(index)
	if e == nil {
		return raft.ErrLogNotFound
	}
	*l = *e
	return nil
}

func (s logStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

func (s logStore) StoreLogs(logs []*raft.Log) error {
	return s.p.write(0, func() error {
		d := s.p.disk
		if _, last := d.bounds(); last > 0 && logs[0].Index != last+1 {
			return fmt.Errorf("entry %d is stored after entry %d", logs[0].Index, last)
		}
		s.p.checkStoredLocked(logs)
		d.entries = append(d.entries, copyEntries(logs)...)
		return nil
	})
}

func copyEntries(logs []*raft.Log) []*raft.Log {
	copies, pointers := make([]raft.Log, len(logs)), make([]*raft.Log, len(logs))
	for i, l := range logs {
		copies[i], pointers[i] = *l, &copies[i]
	}
	return pointers
}

func (s logStore) DeleteRange(from, to uint64) error {
	return s.p.write(0.01, func() error {
		d := s.p.disk
		first, last := d.bounds()
		from, to := max(from, first), min(to, last)
		switch {
		case last == 0 || from > to:
			return nil
		case from > first && to < last:
			return fmt.Errorf("entries %d to %d are deleted from the middle of the log", from, to)
		}
		s.p.checkDeletedLocked(from, to)
		d.entries = slices.Delete(d.entries, int(from-first), int(to-first+1))
		return nil
	})
}

func (logStore) Close() error { return nil }

type stableStore struct{ p *process }

func (s stableStore) Set(key, value []byte) error {
	return s.p.write(0, func() error {
		s.p.disk.values[string(key)] = bytes.Clone(value)
		return nil
	})
}

func (s stableStore) SetUint64(key []byte, value uint64) error {
	return s.p.write(0.002, func() error {
		s.p.checkSavedLocked(string(key), value)
		s.p.disk.numbers[string(key)] = value
		return nil
	})
}

func (s stableStore) Get(key []byte) ([]byte, error) { return lookUp(s.p.w, s.p.disk.values, key) }

func (s stableStore) GetUint64(key []byte) (uint64, error) {
	return lookUp(s.p.w, s.p.disk.numbers, key)
}

func lookUp[T any](w *world, table map[string]T, key []byte) (T, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	value, ok := table[string(key)]
	if !ok {
		return value, raftlog.ErrKeyNotFound
	}
	return value, nil
}

func (stableStore) Close() error { return nil }

// snapshotStore keeps the two newest snapshots, in the order of raft.FileSnapshotStore.
type snapshotStore struct{ p *process }

func (s snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	sink := &snapshotSink{p: s.p, meta: raft.SnapshotMeta{Version: version, Index: index, Term: term,
		Configuration: configuration, ConfigurationIndex: configurationIndex}}
	s.p.w.locked(func() {
		s.p.disk.created++
		sink.meta.ID = strconv.Itoa(s.p.disk.created)
	})
	return sink, nil
}

func (s snapshotStore) List() (list []*raft.SnapshotMeta, _ error) {
	s.p.w.locked(func() {
		for _, snap := range s.p.disk.snapshots {
			list = append(list, &snap.meta)
		}
	})
	return list, nil
}

func (s snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.p.w.mu.Lock()
	defer s.p.w.mu.Unlock()
	for _, snap := range s.p.disk.snapshots {
		if snap.meta.ID == id {
			return &snap.meta, io.NopCloser(bytes.NewReader(snap.data)), nil
		}
	}
	return nil, nil, fmt.Errorf("snapshot %s is not there", id)
}

type snapshotSink struct {
	bytes.Buffer
	p    *process
	meta raft.SnapshotMeta
}

func (s *snapshotSink) ID() string { return s.meta.ID }

func (s *snapshotSink) Cancel() error { return nil }

func (s *snapshotSink) Close() error {
	risk := 0.01
	if s.meta.Index > s.p.fsm.Applied()+2 { // a leader has sent it
		risk = 0.2
	}
	return s.p.write(risk, func() error {
		d := s.p.disk
		s.meta.Size = int64(s.Len())
		s.p.checkSnapshotLocked(position{s.meta.Index, s.meta.Term})
		d.snapshots = slices.Insert(d.snapshots, 0, snapshot{s.meta, s.Bytes()})
		slices.SortStableFunc(d.snapshots, func(a, b snapshot) int {
			return cmp.Or(cmp.Compare(b.meta.Term, a.meta.Term), cmp.Compare(b.meta.Index, a.meta.Index))
		})
		d.snapshots = d.snapshots[:min(2, len(d.snapshots))]
		return nil
	})
}
