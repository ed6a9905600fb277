package client

import (
	"strconv"
	"time"

	"raftmq/transport/remoting"
	"raftmq/transport/signature"
)

// FrameSigner signs requests that are written without a Client. nil signs nothing.
type FrameSigner struct {
	signer  *signature.Signer
	cmd     remoting.Command
	scratch []byte
	signed  []byte
	send    *remoting.Command // the first one, decoded
}

// Frames returns what signs frames, nil without credentials.
func (c Credentials) Frames() *FrameSigner {
	if c.AccessKey == "" {
		return nil
	}
	return &FrameSigner{signer: c.signer()}
}

// Sign replaces a frame by a signed one.
func (s *FrameSigner) Sign(frame []byte) []byte {
	if s == nil || !s.decode(frame) {
		return frame
	}
	s.signed = s.appendSigned(s.signed[:0], s.cmd, time.Now())
	return append(frame[:0], s.signed...)
}

// AppendSend is style.AppendSend with a signature, and decodes only once. The headers of all calls may differ only
// in queue, born timestamp and properties.
func (s *FrameSigner) AppendSend(
	dst []byte, style remoting.RequestStyle, opaque int32, h *remoting.SendHeader, body []byte,
) []byte {
	if s != nil && s.send == nil && s.decode(style.AppendSend(nil, opaque, h, nil)) {
		s.send = s.cmd.Clone()
	}
	if s == nil || s.send == nil {
		return style.AppendSend(dst, opaque, h, body)
	}
	for i := range s.send.Ext {
		switch f := &s.send.Ext[i]; f.Key {
		case "e":
			f.Value = strconv.AppendInt(f.Value[:0], int64(h.QueueID), 10)
		case "g":
			f.Value = strconv.AppendInt(f.Value[:0], h.BornTimestamp, 10)
		case "i":
			f.Value = h.Properties
		}
	}
	s.send.Opaque, s.send.Body = opaque, body
	return s.appendSigned(dst, *s.send, time.UnixMilli(h.BornTimestamp))
}

func (s *FrameSigner) decode(frame []byte) bool {
	s.scratch = s.scratch[:0]
	return remoting.DecodeFrame(frame[remoting.LengthSize:], &s.cmd, &s.scratch) == nil
}

func (s *FrameSigner) appendSigned(dst []byte, cmd remoting.Command, now time.Time) []byte {
	s.signer.Sign(&cmd, now)
	return remoting.AppendFrame(dst, &cmd)
}
