package modeltest

import (
	"errors"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
)

const (
	diskSize = 100 << 33
	// forcedPercent is the use of the disk above which unexpired messages are deleted.
	forcedPercent = 85
	// forcedRounds is how many further rounds retention gets on a crowded disk, since it waits before it uses force.
	forcedRounds = 6
)

// crowd lets another program fill the disks from now on. Each time that retention runs, they are above their limit by
// some segments. With 0 they are just below it.
func (w *world) crowd(s step) {
	w.excess = new(int64(s.number(1)))
	w.deleteOld(step{"retention", s[2]})
}

// idle is a time in which the cluster gets one message a day, and keeps messages for eight days.
func (w *world) idle(s step) {
	for range 3 {
		w.sendPlain(step{"send", s[1], "1", "x"})
		w.pass(day)
		w.deleteOld(step{"retention", "8"})
	}
}

// diskUse implements store.Config.Disk.
func (b *brokerGroup) diskUse(path string) store.Disk {
	free := int64(diskSize)
	if used := b.usedBytes.Load(); used != nil {
		free -= (*used)()
	}
	return store.Disk{Path: path, Total: diskSize, Free: free, Usable: free}
}

// deletesOnlyWhatItMust judges a run of retention: every loss must be necessary, and counting it is not enough. A
// message below the age may go only to bring the disk back to its limit, and never from the newest segment's worth of
// messages.
func (w *world) deletesOnlyWhatItMust(b *brokerGroup, age time.Duration, expire func()) {
	if w.excess == nil {
		w.keepsYounger(age, expire)
		return
	}
	log := b.node.Store
	low, _ := log.LogRange()
	enough := low + *w.excess*segmentSize
	used := func() int64 {
		begin, _ := log.LogRange()
		return diskSize/100*forcedPercent + enough - begin - segmentSize/2
	}
	b.usedBytes.Store(&used)
	defer b.usedBytes.Store(nil)
	early := w.youngerThatGo(age, expire)
	if len(early) == 0 {
		return
	}
	w.note("deleted by force", early)
	if slices.ContainsFunc(early, func(i id) bool { return w.messages[i].at >= enough }) {
		violate("needless loss", "%v are deleted, and deleting the log below %d was enough", early, enough)
	}
	if left := b.messageBytes(); left < segmentSize-record.BlankMinSize {
		violate("needless loss", "%v are deleted, and the log keeps only %d bytes of messages", early, left)
	}
}

// messageBytes adds up the records of the log.
func (b *brokerGroup) messageBytes() (sum int) {
	for at, end := b.node.Store.LogRange(); at < end; {
		rest, release, err := b.node.Store.ReadLog(at, segmentSize)
		b.check(err)
		size, err := record.Check(rest, false)
		release()
		if !errors.Is(err, record.ErrBlank) {
			b.check(err)
			sum += size
		}
		at += int64(size)
	}
	return sum
}
