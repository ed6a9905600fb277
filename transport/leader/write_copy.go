package leader

import (
	"net/netip"
	"strconv"
	"sync"

	"raftmq/transport/remoting"
)

// keptCopy bounds the bytes that a writeCopy keeps for its next use.
const keptCopy = 64 << 10

// writeCopy is the memory of a write that waits or is forwarded. With standby names half of all writes are forwarded,
// so those that the leader has answered give theirs back.
type writeCopy struct {
	cmd, request, answer  remoting.Command
	bytes, bornHost, term []byte
}

var writeCopies = sync.Pool{New: func() any { return new(writeCopy) }}

var forwardedValue = []byte("true")

// copyWrite copies cmd, which belongs to the connection's reader.
func copyWrite(cmd *remoting.Command) *writeCopy {
	c := writeCopies.Get().(*writeCopy)
	c.bytes = cmd.CloneInto(&c.cmd, c.bytes)
	return c
}

// forward returns the request for the leader. It has the binary header, which costs both nodes less than JSON. A
// term of 0 is left out.
func (c *writeCopy) forward(from netip.AddrPort, term uint64) *remoting.Command {
	c.bornHost = from.AppendTo(c.bornHost[:0])
	ext := append(c.request.Ext[:0], c.cmd.Ext...)
	c.request = c.cmd
	c.request.Flag, c.request.Serialize = 0, remoting.SerializeRocketMQ
	c.request.Ext = append(ext, remoting.Field{Key: ForwardedField, Value: forwardedValue},
		remoting.Field{Key: remoting.BornHostField, Value: c.bornHost})
	if term != 0 {
		c.term = strconv.AppendUint(c.term[:0], term, 10)
		c.request.Ext = append(c.request.Ext, remoting.Field{Key: remoting.TermField, Value: c.term})
	}
	return &c.request
}

// free gives the memory back. Nothing may use the write afterwards.
func (c *writeCopy) free() {
	c.answer = remoting.Command{}
	if cap(c.bytes) <= keptCopy {
		writeCopies.Put(c)
	}
}
