package gateway

import (
	"io"
	"net"
	"testing"
)

func TestAcknowledgedBytesCountAsProgress(t *testing.T) {
	near, far := quietPair(t)
	before, frame := deliveredBytes(near), make([]byte, 100)
	for _, ends := range [][2]net.Conn{{near, far}, {far, near}} { // The echo carries the acknowledgement.
		_, err := ends[0].Write(frame)
		must(err)
		_, err = io.ReadFull(ends[1], frame)
		must(err)
	}
	if got := deliveredBytes(secureConn{socket: near}) - before; got != uint64(len(frame)) {
		t.Errorf("%d bytes were delivered, want %d", got, len(frame))
	}
}
