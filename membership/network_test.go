package membership

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/scripts/testkit"

	"github.com/hashicorp/memberlist"
)

// inMemory gives a node of a test in a testkit.Bubble its port. There no member seems to fail because the machine is
// busy, and no other test takes the port of a node that is down.
func inMemory(t *testing.T) func(context.Context, *net.TCPAddr) *transport {
	return func(ctx context.Context, bind *net.TCPAddr) *transport {
		p := &memoryPort{packets: make(chan *memberlist.Packet, 1024), streams: make(chan net.Conn)}
		if bind.Port == 0 {
			p.Listener = testkit.Listen(t)
		} else {
			p.Listener = testkit.Relisten(t, bind.String())
		}
		memoryPorts.Store(p.Addr().String(), p)
		go p.accept(ctx)
		return &transport{sockets: p, dial: testkit.DialContext, ctx: ctx}
	}
}

var memoryPorts sync.Map // by address

type memoryPort struct {
	net.Listener
	packets chan *memberlist.Packet
	streams chan net.Conn
	mute    atomic.Bool // the packets that this port sends are lost
}

func (p *memoryPort) accept(ctx context.Context) {
	for {
		conn, err := p.Accept()
		if err != nil {
			return
		}
		select {
		case p.streams <- conn:
		case <-ctx.Done():
			_ = conn.Close()
		}
	}
}

func (p *memoryPort) WriteTo(b []byte, address string) (time.Time, error) {
	if to, ok := memoryPorts.Load(address); ok && !p.mute.Load() {
		packet := &memberlist.Packet{Buf: slices.Clone(b), From: p.Addr(), Timestamp: time.Now()}
		select {
		case to.(*memoryPort).packets <- packet:
		default:
		}
	}
	return time.Now(), nil
}

func (p *memoryPort) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return p.WriteTo(b, a.Addr)
}

func (p *memoryPort) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return p.Addr().(*net.TCPAddr).IP, p.GetAutoBindPort(), nil
}

func (p *memoryPort) Shutdown() error {
	memoryPorts.Delete(p.Addr().String())
	return p.Close()
}

func (p *memoryPort) GetAutoBindPort() int                { return p.Addr().(*net.TCPAddr).Port }
func (p *memoryPort) PacketCh() <-chan *memberlist.Packet { return p.packets }
func (p *memoryPort) StreamCh() <-chan net.Conn           { return p.streams }
