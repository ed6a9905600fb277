package mappedfile

import (
	"os"
	"strconv"
	"strings"

	"raftmq/commitlog/platform"
)

// uncacher is a Handle whose file can leave the page cache.
type uncacher interface {
	// Uncache removes the clean pages of mapped bytes [off, off+n) from the page cache. The mapping stays: the next
	// access reads them from the disk again.
	Uncache(off, n int64) error
}

// Uncache removes [from, to) from the page cache, as far as it is durable, mapped and not locked in memory. For
// speed only: the bytes can be read as before.
func (q *Queue) Uncache(from, to int64) error {
	var files []*File
	for _, f := range q.list() {
		if f.refs.Load()&cold == 0 && !f.locked.Load() {
			files = append(files, f)
		}
	}
	return q.eachPart(files, from, min(to, q.FlushedOffset()), func(h Handle, at, n int64) error {
		if can, ok := h.(uncacher); ok {
			return can.Uncache(at, n)
		}
		return nil
	})
}

// Uncache is Queue.Uncache for the mapped bytes [off, off+n) of one file.
func Uncache(h Handle, off, n int64) {
	if can, ok := h.(uncacher); ok {
		_ = can.Uncache(off, n) // The pages then stay until the kernel needs them.
	}
}

// Uncache implements uncacher. Pages that a process has mapped stay in the cache, so the mapping forgets them first.
func (h *osHandle) Uncache(off, n int64) error {
	page := int64(os.Getpagesize())
	start, end := (off+page-1)/page*page, (off+n)/page*page
	if start >= end {
		return nil
	}
	if err := platform.Advise(h.data[start:end], platform.Forget); err != nil {
		return &os.PathError{Op: "madvise", Path: h.file.Name(), Err: err}
	}
	return platform.DropCache(h.file, start, end-start)
}

// StartWriteback has the kernel begin to write [from, to) to the disk, as far as it is not flushed. For speed only: it
// makes nothing durable, and the next Flush reports a write that fails.
func (q *Queue) StartWriteback(from, to int64) {
	_ = q.eachPart(q.list(), max(from, q.FlushedOffset()), to, func(h Handle, at, n int64) error {
		StartWriteback(h, at, n)
		return nil
	})
}

// StartWriteback is Queue.StartWriteback for the mapped bytes [off, off+n) of one file.
func StartWriteback(h Handle, off, n int64) {
	if h, ok := h.(*osHandle); ok {
		h.unmapPages(off, n)
		_ = platform.StartWriteback(h.file, off, n)
	}
}

// unmapFrom is the size from which unmapPages saves more than the page faults of later readers cost.
const unmapFrom = 64 << 10

// unmapPages prepares [off, off+n) for writeback. The kernel write-protects each mapped page on its own, and interrupts
// the process's other cores each time; removing all of them from the page table takes one such interrupt. They stay in
// the page cache, and dirty.
func (h *osHandle) unmapPages(off, n int64) {
	if page := int64(os.Getpagesize()); n >= unmapFrom {
		_ = platform.Advise(h.data[off/page*page:(off+n)/page*page], platform.Forget) // refused for locked pages
	}
}

// pageReporting says from which size on the kernel reports free memory to the host of a virtual machine, as a power of
// two of pages.
const pageReporting = "/sys/module/page_reporting/parameters/page_reporting_order"

// largestReportedOrder is that of the kernel's largest free blocks with pages of 4 KiB. Without a host that takes
// reports the parameter is larger: Linux 5.14 to 6.1 leave it at MAX_ORDER, which is 11 or more, later ones at 2³²-1.
const largestReportedOrder = 10

// FreeMemoryLeaves reports whether this machine hands memory that is free back to its host (free page reporting of
// virtio-balloon and Hyper-V). A page that was free for some seconds then costs a fault of the host, 7 to 9 µs, before
// anything can be stored in it.
func FreeMemoryLeaves() bool { return freeMemoryLeaves(pageReporting) }

func freeMemoryLeaves(path string) bool {
	b, err := os.ReadFile(path)
	if err != nil {
		return false
	}
	order, err := strconv.ParseUint(strings.TrimSpace(string(b)), 10, 32)
	return err == nil && order <= largestReportedOrder
}
