//go:build unix

package gateway

import (
	"net"
	"syscall"
	"testing"
	"time"

	"raftmq/commitlog/platform/tcpinfo"
	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"
)

// resetSocket returns the server's end of a real connection that its client has reset.
func resetSocket(t *testing.T) *net.TCPConn {
	listener := testkit.Listen(t)
	client, err := net.Dial("tcp", listener.Addr().String())
	must(err)
	server, err := listener.Accept()
	must(err)
	t.Cleanup(func() { _ = server.Close() })
	resetOnClose(client)
	must(client.Close())
	for deadline := time.Now().Add(time.Minute); !tcpinfo.WasReset(server); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the reset has not arrived")
		}
	}
	return server.(*net.TCPConn)
}

// tapeOnSocket is a tape with the state of a real socket.
type tapeOnSocket struct {
	*tape
	socket *net.TCPConn
}

func (c tapeOnSocket) SyscallConn() (syscall.RawConn, error) { return c.socket.SyscallConn() }

// A paused gateway finds requests in the socket of a client that has given up meanwhile.
func TestAChangeIsDroppedAfterItsClientHasResetTheConnection(t *testing.T) {
	socket := resetSocket(t)
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		s, client := g.session()
		s.client = tapeOnSocket{client, socket}
		deletion := func() *remoting.Command { return &remoting.Command{Code: remoting.RequestDeleteTopicInBroker} }
		s.arrive(deletion())
		expect(t, "open requests after a deletion", s.openAfter(0), 0)
		s.arrive(keyed("1"))
		s.arrive(oneWay(deletion()))
		expect(t, "open requests after a send and a one-way deletion", s.openAfter(0), 2)
	})
}
