package platform

import (
	"io/fs"
	"os"
)

// InheritOwner gives a file that root has just created to the owner of another file or folder. A node runs as that
// user, and could not open root's files. Some network file systems refuse the change, and decide about access by
// themselves, so a refusal is no error.
func InheritOwner(created *os.File, from fs.FileInfo) {
	if owner := Describe(from); os.Geteuid() == 0 && owner.UID != 0 {
		_ = created.Chown(owner.UID, owner.GID)
	}
}
