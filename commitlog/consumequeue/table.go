package consumequeue

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"raftmq/commitlog/platform"
)

// Table is the extent of every queue in one small file, so that a start need not read a hundred thousand files to
// find them:
//
//	0   4  magic "CQTB"
//	4   4  version, 1
//	8   16 the machine's boot id
//	24  8  device of the queues' folder
//	32  8  its inode
//	40  8  physical offset T
//	48  8  the log's first byte
//	56  8  queues
//	64     for each queue: length of the topic, topic, queue id, first unit of its files, Min - that, Max - Min, and
//	       a physical offset below which no unit from Min on names a record; the numbers as uvarint
//	end 4  CRC-32C of all bytes before
//
// It describes the queues at T or later. Units below the recovery point are durable, and dispatch
// writes those between the point and T again; so the table is right when the log reaches to T,
// whatever a crash did, and it is not synced. Only a power cut leaves units behind Max, of records
// that the log has lost. These are cut off by reading all files, as without a table: after a kill
// it counts only within the same boot of the machine. A clean stop leaves a table for the log's
// end: an older one was left by a full disk, or before an older raftmq ran that writes none, and is
// not valid for later records.
const (
	tableMagic   = 0x43515442
	tableVersion = 1
	tableHead    = 64
)

// logPerQueue is how much log dispatch reads in about the time that it takes to read a queue's files.
const logPerQueue = 64 << 10

// tableID says where and when a table is valid without a look at the files.
type tableID struct {
	boot        [16]byte
	device, ino uint64
}

// identify reads the identity of a folder on the running machine.
func identify(dir string) (id tableID, err error) {
	info, err := os.Stat(dir)
	if err != nil {
		return id, err
	}
	boot, err := platform.BootID()
	if err != nil {
		return id, err
	}
	copy(id.boot[:], strings.ReplaceAll(boot, "-", "")) // half of its digits are enough
	folder := platform.Describe(info)
	id.device, id.ino = folder.Device, folder.Inode
	return id, nil
}

// WriteTable replaces the table at path with one for T = phyOffset, up to which dispatch must have come, or for
// an earlier T if units before it are held in memory. It does not sync the table. It returns its size.
func (s *Set) WriteTable(path string, phyOffset int64) (size int, err error) {
	if err := s.leftovers.removeAll(); err != nil { // OpenTable would not find them
		return 0, err
	}
	id, err := identify(s.opts.Dir)
	if err != nil {
		return 0, fmt.Errorf("consumequeue: %w", err)
	}
	b := s.appendTable(nil, id, phyOffset)
	if err := os.WriteFile(path+".tmp", b, 0o644); err != nil {
		return 0, fmt.Errorf("consumequeue: %w", err)
	}
	if err := os.Rename(path+".tmp", path); err != nil {
		return 0, fmt.Errorf("consumequeue: %w", err)
	}
	return len(b), nil
}

func (s *Set) appendTable(b []byte, id tableID, phyOffset int64) []byte {
	b = binary.BigEndian.AppendUint32(b, tableMagic)
	b = binary.BigEndian.AppendUint32(b, tableVersion)
	b = append(b, id.boot[:]...)
	b = binary.BigEndian.AppendUint64(b, id.device)
	b = binary.BigEndian.AppendUint64(b, id.ino)
	b = append(b, make([]byte, tableHead-len(b))...) // filled in below
	queues := uint64(0)
	s.Range(func(q *Queue) bool {
		// In this order, as RaiseMin and Batch change them beside this: the lower bounds first.
		from, begin := q.from.Load(), q.begin.Load()
		low := q.min.Load()
		end, heldFrom := q.inFiles()
		phyOffset = min(phyOffset, heldFrom) // dispatch must bring held units again
		if end == 0 {
			return true
		}
		b = binary.AppendUvarint(b, uint64(len(q.topic)))
		b = append(b, q.topic...)
		b = binary.AppendUvarint(b, uint64(q.id))
		b = binary.AppendUvarint(b, uint64(begin))
		b = binary.AppendUvarint(b, uint64(low-begin))
		b = binary.AppendUvarint(b, uint64(max(end-low, 0)))
		b = binary.AppendUvarint(b, uint64(from))
		queues++
		return true
	})
	binary.BigEndian.PutUint64(b[40:], uint64(phyOffset))
	// After the queues: all that is raised by then is finished by the next opening.
	binary.BigEndian.PutUint64(b[48:], uint64(s.raising.Load()))
	binary.BigEndian.PutUint64(b[56:], queues)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

var errTable = errors.New("consumequeue: the queue table is unusable")

// OpenTable opens the queues of c.Dir as the table at path has them, without a look at their files;
// the log is [begin, end). Dispatch must continue from the lower of point.PhyOffset and from.
// killed: the previous process did not stop cleanly. An error means that Open must find the
// extents; nothing has changed then.
func OpenTable(c Config, path string, point Point, begin, end int64, killed bool) (s *Set, from int64, err error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %w", errTable, err)
	}
	s = newSet(c)
	id, err := identify(s.opts.Dir)
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %w", errTable, err)
	}
	from, raised, err := s.readTable(b, id, killed)
	low := max(begin, point.Begin, raised)
	switch {
	case err != nil:
	case from > end:
		err = fmt.Errorf("%w: it is of physical offset %d, the log ends at %d", errTable, from, end)
	case !killed && from != end:
		err = fmt.Errorf("%w: it is of physical offset %d, the last stop was at %d", errTable, from, end)
	case point.PhyOffset-from > point.Queues*logPerQueue:
		err = fmt.Errorf("%w: it is of physical offset %d, the recovery point of %d", errTable, from, point.PhyOffset)
	case min(from, point.PhyOffset) < low: // dispatch would write units below Min
		err = fmt.Errorf("%w: its physical offset is %d, the recovery point's is %d, the first message is at %d",
			errTable,
			from, point.PhyOffset, low)
	default:
		err = s.checkFolders()
	}
	if err == nil {
		_, err = s.RaiseMin(low)
	}
	if err != nil {
		s.pool.close() // the first error is the one to tell
		return nil, 0, err
	}
	s.whole = platform.OpenForSyncfs(s.opts.Dir)
	return s, from, nil
}

// readTable fills the set.
func (s *Set) readTable(b []byte, id tableID, killed bool) (phyOffset, raised int64, err error) {
	if len(b) < tableHead+4 || binary.BigEndian.Uint32(b) != tableMagic ||
		binary.BigEndian.Uint32(b[4:]) != tableVersion ||
		binary.BigEndian.Uint32(b[len(b)-4:]) != crc32.Checksum(b[:len(b)-4], castagnoli) {
		return 0, 0, fmt.Errorf("%w: it is damaged or has another version", errTable)
	}
	got := tableID{device: binary.BigEndian.Uint64(b[24:]), ino: binary.BigEndian.Uint64(b[32:])}
	copy(got.boot[:], b[8:])
	if !killed {
		got.boot = id.boot
	}
	if got != id {
		return 0, 0, fmt.Errorf("%w: the machine was restarted since, or the folder was replaced", errTable)
	}
	phyOffset, raised = int64(binary.BigEndian.Uint64(b[40:])), int64(binary.BigEndian.Uint64(b[48:]))
	queues := binary.BigEndian.Uint64(b[56:])
	b = b[tableHead : len(b)-4]
	bad := false
	number := func() int64 {
		v, n := binary.Uvarint(b)
		if n <= 0 || v > 1<<62 {
			bad = true
			return 0
		}
		b = b[n:]
		return int64(v)
	}
	for range queues {
		n := number()
		if bad || n > int64(len(b)) || !ValidTopic(b[:n]) {
			return 0, 0, fmt.Errorf("%w: it has an invalid topic name", errTable)
		}
		topic := string(b[:n])
		b = b[n:]
		id := number()
		q := newQueue(&s.opts, s.pool, topic, int32(id))
		first := number()
		low := first + number()
		high := low + number()
		if q.from.Store(number()); bad || id > 1<<31-1 {
			return 0, 0, fmt.Errorf("%w: it has an invalid queue", errTable)
		}
		q.begin.Store(first)
		q.min.Store(low)
		q.max.Store(high)
		s.adopt(q)
	}
	return phyOffset, raised, nil
}

// checkFolders compares the queues' folders with the set: if one was removed or added while the
// node was stopped, the table is invalid. Lost files within them are found by Repair.
func (s *Set) checkFolders() error {
	missing := len(s.queues)
	topics, err := os.ReadDir(s.opts.Dir)
	for _, t := range topics {
		if err != nil {
			break
		}
		if !t.IsDir() || !ValidTopic(t.Name()) {
			continue
		}
		var ids []string
		ids, err = names(filepath.Join(s.opts.Dir, t.Name()))
		for _, name := range ids {
			id, err := strconv.ParseInt(name, 10, 32)
			// Folders that the table lacks belong to queues that were new when the process ended;
			// dispatch creates them again.
			if err == nil && s.queues[key{t.Name(), int32(id)}] != nil {
				missing--
			}
		}
	}
	if err == nil && missing > 0 {
		err = fmt.Errorf("folders of %d queues are missing", missing)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errTable, err)
	}
	return nil
}

// HasFolders reports whether dir has the folders of at least n queues. It reads no more names than it must.
func HasFolders(dir string, n int) bool {
	topics, _ := names(dir) // Open reports what cannot be read
	for _, topic := range topics {
		ids, _ := names(filepath.Join(dir, topic))
		if n -= len(ids); n <= 0 {
			return true
		}
	}
	return false
}

// names lists a folder of perhaps many thousand entries: in no order, and without a look at them.
func names(dir string) ([]string, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	list, err := d.Readdirnames(-1)
	return list, errors.Join(err, d.Close())
}
