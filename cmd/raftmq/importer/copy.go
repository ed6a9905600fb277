package importer

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"time"

	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/inspect"
	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/record"
	"raftmq/fsm/backup"
	"raftmq/fsm/objects"
	"raftmq/transport/api"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// copyLog copies the segments up to the log's end, and adds the messages of a DLedger log.
func copyLog(ctx context.Context, src *source, log *logContent, dir string, out io.Writer) ([]backup.File, error) {
	hidden, err := superseded(ctx, src, log)
	if err != nil {
		return nil, err
	}
	p := &progress{out: out, log: log, reported: time.Now(), bar: src.newBar("copying")}
	defer p.bar.Erase()
	var files []backup.File
	for _, seg := range src.Segments {
		if seg.From >= log.copied {
			break
		}
		f := backup.File{
			Name:   backup.SegmentName(seg.From),
			Offset: seg.From,
			Length: min(src.SegmentSize, log.copied-seg.From),
		}
		c := segmentCopy{ctx: ctx, from: seg.File(), length: f.Length}
		c.counter = backup.Counter{Done: seg.From - log.min, Total: log.end - log.min, Progress: p.bar.Set}
		for len(hidden) > 0 && hidden[0].at < seg.From+f.Length {
			c.hidden = append(c.hidden, hiddenRecord{hidden[0].at - seg.From, hidden[0].sysFlag})
			hidden = hidden[1:]
		}
		sum, err := c.run(objects.Folder(dir), f.Name)
		if err != nil {
			return nil, err
		}
		f.CRC32C = backup.FormatSum(sum)
		files = append(files, f)
		p.reached(seg.From + f.Length)
	}
	if log.end > log.copied {
		more, err := rewriteDLedger(ctx, src, log, dir, p)
		if err != nil {
			return nil, err
		}
		files = append(files, more...)
	}
	return files, mappedfile.OS{}.SyncDir(filepath.Join(dir, backup.LogDir))
}

// progress tells now and then how far the copy is.
type progress struct {
	out      io.Writer
	log      *logContent
	reported time.Time
	bar      *result.Bar
}

func (p *progress) reached(phyOffset int64) {
	p.bar.Set(phyOffset-p.log.min, p.log.end-p.log.min)
	if p.bar == nil && time.Since(p.reported) > 5*time.Second {
		p.reported = time.Now()
		fmt.Fprintf(p.out, "copied %s of %s\n", api.FormatBytes(phyOffset-p.log.min),
			api.FormatBytes(p.log.end-p.log.min))
	}
}

// hiddenRecord is a record that no queue may list.
type hiddenRecord struct {
	at      int64
	sysFlag int32
}

// superseded lists the records of deleted topics whose names were used again: RocketMQ removed their queues, but they
// are in the log and have the queue offsets of newer messages.
func superseded(ctx context.Context, src *source, log *logContent) (list []hiddenRecord, err error) {
	some := false
	for _, q := range log.queues {
		some = some || q.hidden > 0
	}
	if !some {
		return nil, nil
	}
	err = src.Records(inspect.RecordFilter{To: log.copied}, func(r *inspect.Record) error {
		if log.hides(&r.Message) {
			list = append(list, hiddenRecord{r.PhyOffset, r.SysFlag})
		}
		return ctx.Err()
	}, nil)
	return list, err
}

// segmentCopy copies one file, or finds that an earlier run has.
type segmentCopy struct {
	ctx     context.Context
	from    string
	length  int64
	hidden  []hiddenRecord // by offset in the file
	counter backup.Counter // at the beginning of the file
}

func (c *segmentCopy) run(to objects.Folder, name string) (sum uint32, err error) {
	if info, err := os.Stat(to.Where(name)); err == nil && info.Size() >= c.length {
		kept, err := backup.ReadSum(c.ctx, to, name, c.length)
		if err != nil {
			return 0, err
		}
		if sum, err = c.pass(io.Discard); err != nil || kept == sum {
			return sum, err
		}
	}
	err = to.Write(name, func(w io.Writer) (err error) {
		sum, err = c.pass(w)
		return err
	})
	return sum, err
}

// pass reads the file, marks the hidden records, and writes the result to w.
func (c *segmentCopy) pass(w io.Writer) (uint32, error) {
	file, err := os.Open(c.from)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	sum := crc32.New(castagnoli)
	counter := c.counter
	w = io.MultiWriter(w, sum, &counter)
	at, buf, hidden := int64(0), make([]byte, 1<<20), c.hidden
	for at < c.length {
		if err := c.ctx.Err(); err != nil {
			return 0, err
		}
		next := c.length
		if len(hidden) > 0 {
			next = hidden[0].at
		}
		if at == next {
			// A rollback record takes no place in a queue, and is no answer to a query by key.
			head := buf[:record.MinSize]
			if _, err := io.ReadFull(file, head); err != nil {
				return 0, fmt.Errorf("%s: %w", c.from, err)
			}
			record.PatchSysFlag(head, hidden[0].sysFlag|record.SysFlagRollback)
			hidden, at = hidden[1:], at+record.MinSize
			if _, err := w.Write(head); err != nil {
				return 0, err
			}
			continue
		}
		n, err := io.ReadFull(file, buf[:min(int64(len(buf)), next-at)])
		if err != nil {
			return 0, fmt.Errorf("%s: %w", c.from, err)
		}
		if _, err := w.Write(buf[:n]); err != nil {
			return 0, err
		}
		at += int64(n)
	}
	return sum.Sum32(), nil
}
