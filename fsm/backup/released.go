package backup

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"raftmq/fsm/objects"
)

// Releases before points keep one backup in a folder, and find it by backup.json. A command continues such a folder,
// and leaves one that they can restore.

// commandsFolder returns the target if it is a folder that a command writes.
func (t *Transfer) commandsFolder() (objects.Folder, bool) {
	folder, ok := t.To.(objects.Folder)
	return folder, ok && t.Manual
}

// adopt makes a point of a backup that an earlier release has written, and pieces of its segments.
func (t *Transfer) adopt(ctx context.Context, folder objects.Folder) error {
	if m, err := ReadManifest(ctx, folder, ManifestFile); err != nil || m.Point != "" {
		return objects.UnlessGone(err)
	}
	m, head, err := (&reader{from: folder}).loadManifest(ctx, ManifestFile)
	if err != nil {
		return err
	}
	for i, f := range m.Segments {
		p := newPiece(m.BrokerGroupID, f.Offset, f.end(), f.CRC32C)
		if m.Segments[i] = p.File; ctx.Err() != nil {
			return ctx.Err()
		}
		if err := folder.Link(f.Name, p.Name); err == nil {
			t.has.add(p)
		} else if objects.UnlessGone(err) != nil {
			return err
		}
	}
	return t.putPoint(ctx, m, m.BrokerGroupID, head)
}

// mirror writes the present point as backup.json. It then removes the former one's tables, and the segments that have
// become pieces.
func (t *Transfer) mirror(ctx context.Context, folder objects.Folder) error {
	m := t.m.Manifest
	old, _ := ReadManifest(ctx, folder, ManifestFile) // adopt has reported an error.
	if err := m.PutSnapshot(ctx, folder, t.m.Head, old); err != nil {
		return err
	}
	if err := m.write(ctx, folder, ManifestFile); err != nil {
		return err
	}
	for _, dir := range []string{"", LogDir} {
		list, err := folder.List(ctx, dir)
		for _, o := range list {
			if err == nil && (t.isCopyOfTables(o, old) || t.isCopyOfPiece(ctx, folder, o)) {
				err = folder.Delete(ctx, o.Name)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isCopyOfTables reports whether a file has the tables of the former manifest, or of another restore point that is not
// the present one. Other tables may belong to a manifest that is still being copied here (Facts-Only).
func (t *Transfer) isCopyOfTables(o objects.Object, former *Manifest) bool {
	var index uint64
	if _, err := fmt.Sscanf(o.Name, snapshotPrefix+"%d", &index); err != nil || o.Name == t.m.Snapshot.Name {
		return false
	}
	return former != nil && o.Name == former.Snapshot.Name ||
		slices.ContainsFunc(t.has.points, func(p Point) bool { return p.RaftIndex == index })
}

// isCopyOfPiece reports whether a file is a segment with the same bytes as a piece.
func (t *Transfer) isCopyOfPiece(ctx context.Context, folder objects.Folder, o objects.Object) bool {
	digits, isSegment := strings.CutPrefix(o.Name, LogDir+"/")
	offset, err := strconv.ParseInt(digits, 10, 64)
	if !isSegment || err != nil {
		return false
	}
	return slices.ContainsFunc(t.has.pieces[offset], func(p piece) bool {
		pieceFile, err := os.Stat(folder.Where(p.Name))
		if err != nil || pieceFile.Size() != o.Size {
			return false
		}
		if segmentFile, err := os.Stat(folder.Where(o.Name)); err == nil && os.SameFile(segmentFile, pieceFile) {
			return true
		}
		sum, err := ReadSum(ctx, folder, o.Name, p.Length)
		return err == nil && sum == p.sum()
	})
}
