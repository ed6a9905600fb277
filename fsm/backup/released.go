package backup

import (
	"context"
	"io"
	"os"
	"strconv"
	"strings"

	"raftmq/commitlog/mappedfile"
)

// Releases before points keep one backup in a folder, and find it by backup.json. A command continues such a folder,
// and leaves one that they can restore.

// commandsFolder returns the target if it is a folder that a command writes.
func (t *Transfer) commandsFolder() (Folder, bool) {
	folder, ok := t.To.(Folder)
	return folder, ok && t.Manual
}

// adopt makes a point of a backup that an earlier release has written, and pieces of its segments.
func (t *Transfer) adopt(ctx context.Context, folder Folder) error {
	if m, err := ReadManifest(ctx, folder, ManifestFile); err != nil || m.Point != "" {
		return unlessGone(err)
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
		if err := folder.link(f.Name, p.Name); err == nil {
			t.has.add(p)
		} else if unlessGone(err) != nil {
			return err
		}
	}
	return t.putPoint(ctx, m, m.BrokerGroupID, head)
}

// link gives a file a second name, or copies it where the file system has no links.
func (f Folder) link(name, second string) error {
	if err := f.makeDir(f.Where(pieceDir)); err != nil {
		return err
	}
	if err := os.Link(f.Where(name), f.Where(second)); err == nil || os.IsExist(err) {
		return mappedfile.OS{}.SyncDir(f.Where(pieceDir))
	}
	file, err := os.Open(f.Where(name))
	if err != nil {
		return err
	}
	defer file.Close()
	return f.Write(second, func(w io.Writer) error {
		_, err := io.Copy(w, file)
		return err
	})
}

// mirror writes the present point as backup.json. It then removes the former one's tables, and the segments that have
// become pieces.
func (t *Transfer) mirror(ctx context.Context, folder Folder) error {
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
			offset, bad := strconv.ParseInt(strings.TrimPrefix(o.Name, LogDir+"/"), 10, 64)
			isPiece := dir == LogDir && bad == nil && len(t.has.pieces[offset]) > 0
			if err == nil && (isPiece || strings.HasPrefix(o.Name, snapshotPrefix) && o.Name != m.Snapshot.Name) {
				err = folder.Delete(ctx, o.Name)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
