package store

import (
	"path/filepath"

	"raftmq/commitlog/mappedfile"
)

// These methods serve package liteindex, which follows the log from outside the store.

// liteIndexName is the checkpoint of that index, below the data folder.
const liteIndexName = "liteindex"

// LiteIndexPath returns the path of the checkpoint.
func (s *Store) LiteIndexPath() string { return filepath.Join(s.cfg.Dir, liteIndexName) }

// ViewLog is commitlog.Log.View. The caller guards its reads against faults.
func (s *Store) ViewLog(off int64, max int) (mappedfile.View, error) { return s.log.View(off, max) }

// VerifyLog compares the log bytes [from, to) with what was applied, and has damaged bytes repaired.
func (s *Store) VerifyLog(from, to int64) error {
	err := s.log.CheckServed(from, to)
	s.quarantine(err)
	return err
}
