package liteindex

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"time"

	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/pace"
)

const (
	// A checkpoint is written when the log has grown by growthFactor times the checkpoint's size, and by leastGrowth.
	growthFactor = 16
	leastGrowth  = 256 << 20
	// saveRate is in bytes per second.
	saveRate = 16 << 20
	// witnessBytes is how much of its last record a checkpoint compares with the log.
	witnessBytes = 4096
)

// saver writes and reads the checkpoint.
type saver struct {
	*Index
	first    int64
	to, size int64 // of the last checkpoint
}

func (s *saver) saveRegularly(ctx context.Context) {
	s.to = max(s.to, s.first)
	for sleep(ctx, 10*time.Second) {
		if s.To()-s.to >= max(growthFactor*s.size, leastGrowth) {
			s.save(ctx)
		}
	}
}

// save writes a checkpoint. It does not rest after the end of ctx.
func (s *saver) save(ctx context.Context) {
	low, _ := s.cfg.Store.LogRange()
	if to := s.To(); to == s.to || to <= low {
		return
	}
	if err := s.write(ctx); err != nil {
		s.cfg.Logger.Warn("could not write the checkpoint of lite topics, so the next start takes longer", "error", err)
	}
}

// capture is the index at one moment. Each chunk is encoded before its next change, or when the checkpoint reaches it.
type capture struct {
	head    head
	chunks  []*chunk
	encoded [][]byte
}

func (s *saver) capture() *capture {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &capture{head: head{first: s.first, completeFrom: s.t.completeFrom, last: s.t.last, to: s.t.to}}
	c.encoded = make([][]byte, len(s.t.chunks))
	for _, used := range s.t.chunks {
		if used != nil {
			used.wanted = &c.encoded[len(c.chunks)]
			c.chunks = append(c.chunks, used)
		}
	}
	return c
}

func (s *saver) take(c *capture, i int) (encoded []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.chunks[i].preserve()
	encoded, c.encoded[i] = c.encoded[i], nil
	return encoded
}

func (s *saver) release(c *capture) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, used := range c.chunks {
		used.wanted = nil
	}
}

func (s *saver) write(ctx context.Context) (err error) {
	c := s.capture()
	defer s.release(c)
	if c.head.witness, err = s.witness(c.head); err != nil {
		return err
	}
	if err := s.cfg.Store.FlushLog(); err != nil { // A checkpoint that is ahead of the log would be useless.
		return err
	}
	path := s.cfg.Store.LiteIndexPath()
	file, err := os.Create(path + ".tmp")
	if err != nil {
		return err
	}
	size, err := s.writeTo(ctx, file, c)
	if err = cmp.Or(err, file.Sync(), file.Close()); err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	s.to, s.size = c.head.to, size
	return mappedfile.OS{}.Rename(file.Name(), path)
}

func (s *saver) writeTo(ctx context.Context, file *os.File, c *capture) (size int64, err error) {
	const syncBytes = 4 * pace.Slice // One large sync at the end would hold up commits.
	sum := crc32.New(castagnoli)
	both := io.MultiWriter(file, sum)
	unsynced, err := both.Write(c.head.encode())
	for i := 0; i < len(c.chunks) && err == nil; i++ {
		var n int
		n, err = both.Write(s.take(c, i))
		size += int64(n)
		unsynced += n
		if err == nil && unsynced >= syncBytes && ctx.Err() == nil {
			err = file.Sync()
			unsynced = 0
		}
		pace.Job{Rate: saveRate}.Rest(ctx.Done(), n)
	}
	if err == nil {
		_, err = file.Write(sum.Sum(nil))
	}
	return size, err
}

// witness ties a checkpoint to the history of its log: the header of a record has its position and two times.
func (s *saver) witness(h head) (uint32, error) {
	return s.cfg.Store.Checksum(h.last, min(h.to, h.last+witnessBytes))
}

func (s *saver) load() error {
	b, err := os.ReadFile(s.cfg.Store.LiteIndexPath())
	if err != nil {
		return err
	}
	h, t, err := decodeCheckpoint(b)
	if err != nil {
		return err
	}
	if low, end := s.cfg.Store.LogRange(); h.last < low || h.to > end {
		return fmt.Errorf("it ends at %d, and the log is [%d, %d)", h.to, low, end)
	}
	witness, err := s.witness(h)
	if err != nil {
		return err
	}
	if witness != h.witness || h.first != s.first {
		return errors.New("it belongs to another log")
	}
	s.to, s.size = h.to, int64(len(b))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.t = t
	return nil
}
