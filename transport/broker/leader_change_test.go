package broker

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/failover"
	"raftmq/transport/remoting"
)

type numberedConn uint64

func (c numberedConn) ID() uint64 { return uint64(c) }

func (c numberedConn) RemoteAddr() netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(c >> 8), byte(c)}), 9)
}

// BenchmarkRetryRoute: whether a member of one of 5000 groups, with 200 members, is to ask again soon.
func BenchmarkRetryRoute(b *testing.B) {
	n := newNode(b)
	conn := benchConn(b, transport.NewServer(transport.Config{}))
	join := func(name string, c clients.Conn, language uint8) {
		n.groups.Heartbeat(clients.Heartbeat{
			Client:    clients.Client{Conn: c, ID: fmt.Sprint(c.ID()), Language: language},
			Consumers: []clients.Consumer{{Group: name}},
		})
	}
	for i := range 5000 {
		join(fmt.Sprint("group", i), numberedConn(1000+i), remoting.LanguageJava)
	}
	for i := range 200 {
		join("group7", numberedConn(10000+i), remoting.LanguageGo)
	}
	join("group7", conn, remoting.LanguageJava)
	n.clock.Add(int64(failover.StableTime + time.Second))
	for name, language := range map[string]uint8{"java": remoting.LanguageJava, "go": remoting.LanguageGo} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if !n.broker.Failover.RetryRouteWithoutBrokers("group7", nil, conn, language) {
					b.Fatal("with brokers")
				}
			}
		})
	}
}
