// Package operator answers RaftMQ's own requests.
package operator

import (
	"errors"
	"fmt"
	"sync/atomic"

	"raftmq/commitlog/store"
	"raftmq/transport"
	"raftmq/transport/remoting"

	"github.com/klauspost/compress/s2"
)

// LogRanges serves this node's commit log to peers: raw bytes and checksums.
type LogRanges struct {
	Store    *store.Store
	Compress bool         // for peers that accept it
	Served   atomic.Int64 // bytes
}

// Register answers RequestLogRange and RequestLogSum, leader or not: what is in the log is committed.
func (l *LogRanges) Register(s *transport.Server) {
	s.Handle(remoting.RequestLogRange, func(r transport.Responder, cmd *remoting.Command) {
		req, err := remoting.DecodeLogRange(cmd)
		if err != nil {
			r.ReplyError(remoting.ResponseSystemError, err.Error())
			return
		}
		l.pin(&req)
		b, err := l.Store.LogBytes(req.Offset, int(min(req.Length, remoting.MaxLogRange)))
		var sum uint32
		if err == nil {
			sum, err = b.Sum()
		}
		if err != nil {
			b.Release()
			l.refuse(r, &req, err)
			return
		}
		l.Served.Add(int64(b.Len))
		encode := l.encoderFor(&req, b)
		if encode == nil {
			r.ReplyViews(l.answer(&req, sum, false), b.Bufs, b.Release)
			return
		}
		defer b.Release()
		plain := make([]byte, b.Len)
		if _, err := b.CopyTo(plain); err != nil {
			l.refuse(r, &req, err)
			return
		}
		resp := l.answer(&req, sum, true)
		resp.Body = encode(nil, plain)
		r.Reply(resp)
	})
	s.Handle(remoting.RequestLogSum, func(r transport.Responder, cmd *remoting.Command) {
		req, err := remoting.DecodeLogRange(cmd)
		if err != nil {
			r.ReplyError(remoting.ResponseSystemError, err.Error())
			return
		}
		l.pin(&req)
		sum, err := l.sum(&req)
		if err != nil {
			l.refuse(r, &req, err)
			return
		}
		r.Reply(l.answer(&req, sum, false))
	})
}

// encoderFor returns how log bytes are compressed, or nil. The zeros of a segment that was closed early are compressed
// whatever the setting is: S2 needs a few bytes for them, where Snappy needs a twentieth. All releases read both.
func (l *LogRanges) encoderFor(req *remoting.LogRange, b store.LogBytes) func(dst, src []byte) []byte {
	switch {
	case !req.Compressed:
		return nil
	case b.HasZeros():
		//lint:ignore SA1019 Released nodes cannot read the format of its successor, MinLZ.
		return s2.Encode
	case l.Compress:
		return s2.EncodeSnappy
	}
	return nil
}

// pin keeps what a peer is fetching.
func (l *LogRanges) pin(req *remoting.LogRange) {
	switch {
	case req.Peer == "":
	case req.Done:
		l.Store.Unpin(req.Peer)
	default:
		l.Store.Pin(req.Peer, req.Offset)
	}
}

func (l *LogRanges) sum(req *remoting.LogRange) (uint32, error) {
	if req.Slow {
		return l.Store.SegmentSum(req.Offset)
	}
	return l.Store.LogSum(req.Offset, req.Offset+req.Length)
}

func (l *LogRanges) answer(req *remoting.LogRange, crc uint32, compressed bool) *remoting.Command {
	st := l.Store.Stats()
	answer := remoting.LogRangeAnswer{Offset: req.Offset, CRC: crc, MinOffset: st.FileMin, MaxOffset: st.MaxOffset}
	answer.Compressed = compressed
	cmd := &remoting.Command{Code: remoting.ResponseSuccess}
	answer.SetExt(cmd)
	return cmd
}

func (l *LogRanges) refuse(r transport.Responder, req *remoting.LogRange, err error) {
	resp := l.answer(req, 0, false)
	resp.Code = remoting.ResponseSystemError
	switch {
	case errors.Is(err, store.ErrDamaged):
		resp.Code = remoting.ResponseLogRangeDamaged
	case errors.Is(err, store.ErrRange):
		resp.Code = remoting.ResponseLogRangeOutside
	}
	resp.Remark = fmt.Sprintf("log bytes from %d, %d bytes: %v", req.Offset, req.Length, err)
	r.Reply(resp)
}
