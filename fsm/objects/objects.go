// Package objects stores named objects in a folder. Package bucket does the same in an object store. The backup and
// tiered storage share one Target, and each deletes only through a Deleter for its own folders.
package objects

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"
)

// These folders of a Target are part of the formats.
const (
	// SegmentDir has whole segments, as the import and the backups of release 0.3 write them.
	SegmentDir = "commitlog"
	// PointDir has the restore points.
	PointDir = "points"
	// TierDir has the objects of tiered storage.
	TierDir = "tier"
)

// Target is where objects are kept. Names have slashes on every system. Calls may overlap, also from several machines,
// and each returns when its context ends (Bucket-Never-Stalls).
type Target interface {
	// Put stores an object durably, whole or not at all. The caller uses data again only after a success.
	Put(ctx context.Context, name string, data []byte) error
	// Get reads length bytes from an offset on, or fewer if the object ends. It returns os.ErrNotExist if there is no
	// such object.
	Get(ctx context.Context, name string, offset, length int64) ([]byte, error)
	// List returns all objects and folders directly in dir, which is "" for the top.
	List(ctx context.Context, dir string) ([]Object, error)
	// Delete succeeds also if there is no such object.
	Delete(ctx context.Context, name string) error
	// Where names an object for people, or with "" the target.
	Where(name string) string
}

// Object is an entry of a list.
type Object struct {
	Name     string // with its folder
	Size     int64
	Modified time.Time
	Cold     bool // It is in a storage class from which it cannot be read at once.
}

// ErrCold is wrapped by the error of a Get for an archived object.
var ErrCold = errors.New("the store has archived the object")

// Deleter deletes objects in some folders of a Target, and refuses all other names.
type Deleter func(ctx context.Context, name string) error

// DeleterOf returns the Deleter for some folders.
func DeleterOf(target Target, dirs ...string) Deleter {
	return func(ctx context.Context, name string) error {
		if !slices.Contains(dirs, path.Dir(name)) {
			return fmt.Errorf("%s is not deleted, because it is outside the folders %v", target.Where(name), dirs)
		}
		return target.Delete(ctx, name)
	}
}
