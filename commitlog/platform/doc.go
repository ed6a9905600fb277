// Package platform has the system calls that differ between Linux, macOS and Windows. No other package makes any.
//
// Files and mappings have two implementations. files_linux.go uses Linux's special calls. files_portable.go uses plain
// ones, and answers errors.ErrUnsupported where there is none; callers then do what they do on a Linux file system that
// lacks the call. The build tag raftmq_portable chooses the second on Linux, so that tests can run it.
//
// On macOS fsync leaves data in the disk's cache. os.File.Sync uses F_FULLFSYNC there, so all that is to be durable
// ends in that method.
//
// On Windows only the commands that talk to a cluster work.
package platform

// Advice is a hint about mapped bytes. It changes speed only.
type Advice int

// The kinds of advice.
const (
	Random        Advice = iota // do not read ahead
	Forget                      // remove the pages from the page table
	PopulateRead                // bring the pages into memory, clean
	PopulateWrite               // make the pages ready for a write
)

// Space is the size of a file system in bytes.
type Space struct {
	Total, Free int64
	Usable      int64 // of Free, what is not kept for root
}

// File is what the system knows of a file beyond fs.FileInfo.
type File struct {
	Device, Inode uint64
	UID, GID      int
	DiskBytes     int64 // in its blocks
}

// Descriptor is an open file.
type Descriptor interface {
	Name() string
	Fd() uintptr
}
