package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"raftmq/commitlog/mappedfile"
	"raftmq/fsm/clusterid"
)

// A node whose data is damaged or differs from the majority's moves it to aside/TIME-INCARNATION/ and starts with a new
// incarnation. Its own data is not deleted, because an operator may want to examine it. The plan is written down first,
// so that the next start finishes it after a crash and never opens half of a folder.

const (
	asideDir    = "aside"
	asideMarker = "aside.json"
	asideTime   = "20060102T150405Z"
	asideFormat = 1
	// asideRaftDirFormat keeps an earlier raftmq from finishing the plan without the log in --raft-dir.
	asideRaftDirFormat = 2
)

// asidePlan is the content of asideMarker.
type asidePlan struct {
	FormatVersion int      `json:"formatVersion"`
	Folder        string   `json:"folder"` // the target, below asideDir
	Parts         []string `json:"parts"`  // the parts of the data folder that are moved
	Next          Identity `json:"next"`   // node.json afterwards
	Reason        string   `json:"reason"`
}

// SetAside moves Raft's files aside, and the store too if withStore is set, and gives the folder a new incarnation. It
// returns where the data is now. Nothing may have the folder open.
func (d Dir) SetAside(withStore bool, reason string, now time.Time) (folder string, err error) {
	id, err := d.ReadIdentity()
	if err != nil {
		return "", err
	}
	if err := d.checkRaftDir(id, id.RaftDir); err != nil {
		return "", err
	}
	plan := asidePlan{
		FormatVersion: asideFormat,
		Folder:        now.UTC().Format(asideTime) + "-" + id.Incarnation,
		Parts:         []string{raftPart},
		Next:          id,
		Reason:        reason,
	}
	if id.RaftDir != "" {
		plan.FormatVersion = asideRaftDirFormat
	}
	if withStore {
		plan.Parts = append(plan.Parts, storePart)
	}
	plan.Next.Incarnation, plan.Next.Rejoined, plan.Next.Differs = clusterid.Random(incarnationLen), id.Incarnation, ""
	if err := writeJSON(d.join(asideMarker), plan); err != nil {
		return "", err
	}
	return d.join(asideDir, plan.Folder), d.finishAside(id.RaftDir)
}

// finishAside carries out the plan in asideMarker, if there is one.
func (d Dir) finishAside(raftDir string) error {
	marker := d.join(asideMarker)
	b, err := os.ReadFile(marker)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var plan asidePlan
	if err := json.Unmarshal(b, &plan); err != nil {
		return fmt.Errorf("%s is damaged: %w", marker, err)
	}
	known := plan.FormatVersion == asideFormat || plan.FormatVersion == asideRaftDirFormat && plan.Next.RaftDir != ""
	if !known || plan.Folder == "" || filepath.Base(plan.Folder) != plan.Folder {
		return fmt.Errorf("%s has format version %d, this raftmq reads up to %d", marker, plan.FormatVersion,
			asideRaftDirFormat)
	}
	present, err := d.ReadIdentity()
	if err != nil {
		return err
	}
	to := d.join(asideDir, plan.Folder)
	if err := os.MkdirAll(to, 0o755); err != nil {
		return err
	}
	for _, part := range plan.Parts {
		if filepath.Base(part) != part {
			return fmt.Errorf("%s names %q, which is not a part of the folder", marker, part)
		}
		if _, err := os.Lstat(filepath.Join(to, part)); err == nil {
			continue // It was moved before the crash. What has this name now is new.
		}
		if err := os.Rename(d.join(part), filepath.Join(to, part)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	// Staged bytes are only a copy of a leader's bytes, and the new member needs their space to fetch them again.
	if err := os.RemoveAll(Dir(to).Staging()); err != nil {
		return err
	}
	if _, err := os.Lstat(filepath.Join(to, identityFile)); errors.Is(err, fs.ErrNotExist) {
		old, err := setLogAside(raftDir, plan.Folder, present)
		if err == nil {
			err = Dir(to).save(old)
		}
		if err != nil {
			return err
		}
	}
	if err := errors.Join(mappedfile.ReplaceFile(filepath.Join(to, asideMarker), b), syncDir(to),
		syncDir(d.join(asideDir)), syncDir(string(d))); err != nil {
		return err
	}
	if _, err := d.restamp(present, plan.Next, raftDir); err != nil {
		return err
	}
	if err := os.Remove(marker); err != nil {
		return err
	}
	return syncDir(string(d))
}

// Aside is a folder with data that was set aside.
type Aside struct {
	Folder string
	Reason string // "" if it cannot be read
	Time   time.Time
}

// Aside lists the data that was set aside, oldest first. A log in --raft-dir is listed once the rest is deleted.
func (d Dir) Aside() []Aside {
	list := d.asideHere()
	if id, _ := d.ReadIdentity(); id.RaftDir != "" {
		for _, a := range Dir(id.RaftDir).asideHere() {
			if !d.has(filepath.Join(asideDir, filepath.Base(a.Folder))) {
				list = append(list, Aside{a.Folder, "it is the Raft log of data that has been deleted since", a.Time})
			}
		}
		slices.SortStableFunc(list, func(a, b Aside) int { return a.Time.Compare(b.Time) })
	}
	return list
}

func (d Dir) asideHere() (list []Aside) {
	entries, _ := os.ReadDir(d.join(asideDir))
	for _, e := range entries {
		at, err := time.Parse(asideTime, e.Name()[:min(len(asideTime), len(e.Name()))])
		if err != nil {
			continue
		}
		var plan asidePlan
		if b, err := os.ReadFile(d.join(asideDir, e.Name(), asideMarker)); err == nil {
			_ = json.Unmarshal(b, &plan)
		}
		list = append(list, Aside{d.join(asideDir, e.Name()), plan.Reason, at})
	}
	return list
}
