package backup

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"

	"raftmq/fsm/objects"
)

// probePrefix begins the name of the object that Probe writes.
const probePrefix = "check-"

// Step is one of Probe's calls, with what is wrong.
type Step struct {
	Name  string `json:"name"`
	Error string `json:"error,omitempty"`
}

// Probe makes each kind of call that backups need, with an object of its own as large as a piece. It returns the steps
// that it could try.
func Probe(ctx context.Context, to objects.Target) (steps []Step) {
	if folder, ok := to.(objects.Folder); ok {
		defer removeEmpty(folder.MissingDirs(ctx)) // The node may run as another user, who could not write into them.
	}
	name, data := probePrefix+rand.Text(), make([]byte, pieceSize)
	rand.Read(data) // It never fails.
	step := func(name string, err error) bool {
		if steps = append(steps, Step{Name: name}); err != nil {
			steps[len(steps)-1].Error = err.Error()
		}
		return err == nil
	}
	read := func(offset, length int64) error {
		got, err := to.Get(ctx, name, offset, length)
		if err == nil && !bytes.Equal(got, data[offset:offset+length]) {
			err = fmt.Errorf("%s: the %d bytes that came are not those that were written", to.Where(name), len(got))
		}
		return err
	}
	if _, err := to.List(ctx, ""); !step("list", err) || !step("write", to.Put(ctx, name, data)) {
		return steps
	}
	step("read", read(0, pieceSize))
	step("read a range", read(1000, 2000))
	list, err := to.List(ctx, "")
	isWritten := func(o objects.Object) bool { return o.Name == name && o.Size == pieceSize }
	if err == nil && !slices.ContainsFunc(list, isWritten) {
		err = fmt.Errorf("%s was written, and the list lacks it or has another size", to.Where(name))
	}
	step("list what is new", err)
	if err = to.Delete(context.WithoutCancel(ctx), name); err == nil {
		if _, gone := to.Get(ctx, name, 0, 1); !errors.Is(gone, os.ErrNotExist) {
			if err = fmt.Errorf("%s was deleted, and is not reported as missing", to.Where(name)); gone != nil {
				err = fmt.Errorf("%w: %w", err, gone)
			}
		}
	}
	step("delete", err)
	return steps
}

func removeEmpty(dirs []string) {
	for _, dir := range dirs {
		_ = os.Remove(dir) // It fails if a leader has begun to write there.
	}
}
