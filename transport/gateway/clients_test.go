package gateway

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const localClient = "127.0.0.1:4000"

func TestBadClientsAreDisconnected(t *testing.T) {
	length := func(n uint32) string { return string(binary.BigEndian.AppendUint32(nil, n)) }
	onSite(t, withIndex, func(t *testing.T, s *site) {
		for input, want := range map[string]error{
			length(remoting.MaxFrameSize):               remoting.ErrFrame,
			length(5) + "wrong":                         remoting.ErrFrame,
			length(remoting.MaxFrameSize - 4):           errStalled,
			"PROXY TCP4 192.0.2.9 192.0.2.1 1 9876\r\n": errNoPreface,
		} {
			conn, ended := pipeTo(s.gateway, localClient)
			_, _ = io.WriteString(conn, input)
			s.client() // Other clients are served meanwhile.
			if err := <-ended; !errors.Is(err, want) {
				t.Errorf("%q: %v, want %v", input, err, want)
			}
		}
	})
}

func TestMemoryIsBounded(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		s.a.silence()
		frame := remoting.AppendFrame(nil, sendTo(testTopic, "", strings.Repeat("x", 4<<20)))
		for range 20 {
			conn, _ := pipeTo(s.gateway, localClient)
			go conn.Write(frame)
		}
		time.Sleep(time.Second)
		if read := s.gateway.counts.requests.Load(); read != poolBytes/uint64(len(frame)) {
			t.Errorf("%d requests of 4 MiB were read", read)
		}
	})
}

func TestFrameCountsUntilItIsWritten(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		conn, _ := pipeTo(s.gateway, localClient)
		go io.Copy(io.Discard, conn)
		_, err := conn.Write(remoting.AppendFrame(nil, maxOffsetRequest()))
		must(err)
		time.Sleep(moment)
		s.a.clogged.Store(true)
		response := &remoting.Command{Flag: remoting.FlagResponse, Body: make([]byte, 1<<20)}
		_, err = conn.Write(remoting.AppendFrame(nil, response))
		must(err)
		time.Sleep(moment)
		if used := s.gateway.heldBytes(); used>>20 != 1 {
			t.Errorf("%d bytes are counted, want the frame that is being written", used)
		}
		s.a.clogged.Store(false)
	})
}

func TestClientThatDoesNotRead(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		s.client().want(sendTo(testTopic, "", strings.Repeat("x", 1<<20)), remoting.ResponseSuccess)
		pull := wire.Request(remoting.RequestPullMessage, nil,
			wire.PullFields("readers", testTopic, 0, 0, remoting.PullFlagSubscription, 0)...)
		conn, ended := pipeTo(s.gateway, localClient)
		_, err := conn.Write(bytes.Repeat(remoting.AppendFrame(nil, pull), 8))
		must(err)
		s.client().want(pull, remoting.ResponseSuccess)
		time.Sleep(moment)
		if used := s.gateway.heldBytes(); used>>20 != 1 {
			t.Errorf("%d bytes are held, want one response", used)
		}
		time.Sleep(time.Minute)
		_, err = conn.Write(remoting.AppendFrame(nil, maxOffsetRequest())) // The client is not idle.
		must(err)
		if err := <-ended; !errors.Is(err, errStalled) {
			t.Error(err)
		}
	})
}

func TestRequestsWithOneNumber(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		conn, _ := pipeTo(s.gateway, localClient)
		_, err := conn.Write(remoting.AppendFrame(remoting.AppendFrame(nil, keyed("1")), keyed("2")))
		must(err)
		frames := remoting.NewFrameReader(bufferSize)
		for range 2 {
			var resp remoting.Command
			must(frames.Read(conn, &resp))
			if resp.Code != remoting.ResponseSuccess || resp.Opaque != 0 {
				t.Errorf("response %+v", resp)
			}
		}
		s.wantStored(testTopic, "1", "2")
	})
}

func TestRequestsForOneNodeAreRefused(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		for _, code := range []int32{api.Leave.Code, remoting.RequestGatewayHello, remoting.RequestGatewayWatch} {
			resp := s.client().want(wire.Request(code, nil), remoting.ResponseSystemError)
			if !strings.Contains(resp.Remark, "this address is a gateway") {
				t.Errorf("request %d: %s", code, resp.Remark)
			}
		}
	})
}

func TestRemoteClientNeedsTheTrustOfTheNodes(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		conn, _ := pipeTo(s.gateway, "192.0.2.9:4000")
		resp := testClient{client.NewClient(conn), t}.want(keyed("1"), remoting.ResponseServiceNotAvailable)
		if !strings.Contains(resp.Remark, "--proxy-protocol-from") {
			t.Error(resp.Remark)
		}
		s.wantStored(testTopic)
	})
}

// Nodes read the PROXY protocol only from real sockets, so this test runs on loopback.
func TestRemoteClientKeepsItsAddress(t *testing.T) {
	server := transport.NewServer(transport.Config{Proxies: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}})
	defer server.Shutdown(t.Context())
	seen := make(chan netip.AddrPort, 100)
	server.HandleInline(remoting.RequestGatewayHello, func(r transport.Responder, _ *remoting.Command) {
		seen <- r.Conn.RemoteAddr()
		r.Reply(&remoting.Command{Body: []byte("{}")})
	})
	listener := testkit.Listen(t)
	server.Serve(listener)
	n := newServer(t)
	n.tell(leading(&testNode{address: listener.Addr().String()}, "c", testHome))
	g := startGateway(t, Config{NameServers: []string{n.address}})
	conn, _ := pipeTo(g, "192.0.2.9:4000")
	testClient{client.NewClient(conn), t}.begin(heartbeat("one"))
	if got := <-seen; got.String() != "192.0.2.9:4000" {
		t.Errorf("the node sees %s", got)
	}
}

// FuzzStreams gives a gateway any bytes from a client, from a leader and as a view. The client must get only whole
// frames, and all memory must come back.
func FuzzStreams(f *testing.F) {
	frame := func(cmd *remoting.Command) []byte { return remoting.AppendFrame(nil, cmd) }
	response := func(code int32, body string, fields ...string) []byte {
		cmd := wire.Request(code, []byte(body), fields...)
		cmd.Flag = remoting.FlagResponse
		return frame(cmd)
	}
	const view = `{"clusterId":"c","home":"a","brokerGroup":"a","nodes":{"a":["n"],"b":[]},"leader":"n","leads":true}`
	f.Add(frame(keyed("1")), response(0, "", "msgId", "7F00000100002A9F0000000000000010"), view)
	f.Add(frame(heartbeat("one")), response(remoting.ResponseServiceNotAvailable, ""), view)
	f.Add(frame(wire.Request(remoting.RequestGetRouteInfoByTopic, nil)),
		response(0, `{"brokerDatas":[{"brokerName":"a"}]}`), view)
	f.Add(frame(wire.Request(remoting.RequestGetBrokerClusterInfo, nil)),
		response(0, `{"brokerAddrTable":{"b":{"brokerName":"b"}}}`), view)
	f.Add(frame(wire.Request(remoting.RequestLockBatchMQ, []byte(`{"mqSet":[{}]}`))),
		response(0, `{"lockOKMQSet":[{}]}`, remoting.LeaseField, "60000"), view)
	f.Add(response(0, ""), frame(keyed("call")), `{"clusterId":"c","leader":"x"}`)
	f.Fuzz(func(t *testing.T, fromClient, fromLeader []byte, view string) {
		if len(fromClient) == 0 || fromClient[0] != 0 {
			t.Skip("it is no remoting frame")
		}
		_ = new(remoting.GatewayHello).Decode(fromClient[1:])
		respond := func(conn net.Conn) {
			var cmd remoting.Command
			for frames := remoting.NewFrameReader(remoting.MaxFrameSize); frames.Read(conn, &cmd) == nil; {
				out := fromLeader
				switch cmd.Code {
				case remoting.RequestGatewayWatch:
					out = response(0, view)
				case remoting.RequestGatewayHello:
					out = response(0, `{"term":1,"clientPort":1}`)
				}
				_, _ = conn.Write(out)
			}
		}
		testkit.Bubble(t, func(t *testing.T) {
			dial := func(context.Context, string, string) (net.Conn, error) {
				near, far := net.Pipe()
				go respond(far)
				return near, nil
			}
			g := startGateway(t, Config{NameServers: []string{"n"}, Dial: dial})
			conn, _ := pipeTo(g, localClient)
			must(conn.SetReadDeadline(time.Now().Add(DefaultClientTimeout)))
			go conn.Write(fromClient)
			var err error
			for frames := remoting.NewFrameReader(remoting.MaxFrameSize); err == nil; {
				err = frames.Read(conn, new(remoting.Command))
			}
			if errors.Is(err, remoting.ErrFrame) {
				t.Error(err)
			}
		})
	})
}
