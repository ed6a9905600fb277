package broker

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/remoting"
)

// TestRemembered: the nodes are asked once while their answer is fresh, and answers are not kept for ever.
func TestRemembered(t *testing.T) {
	var r remembered
	now := time.Unix(1000, 0)
	asked := 0
	get := func(name string, keep time.Duration) (known bool) {
		names, known := r.get(name, now, func() ([]string, time.Duration) {
			asked++
			return []string{name}, keep
		})
		if !slices.Equal(names, []string{name}) {
			t.Fatalf("%s: %v", name, names)
		}
		return known
	}
	if get("a", locationTime) || get("b", nowhereTime) {
		t.Error("known before anybody was asked")
	}
	for range 9 {
		now = now.Add(locationTime / 10)
		get(fmt.Sprint("other", now.Unix()), nowhereTime)
		if !get("a", locationTime) {
			t.Errorf("asked again at %v", now)
		}
	}
	if get("b", nowhereTime) {
		t.Error("an answer is used after its time")
	}
	now = now.Add(locationTime / 10)
	if get("a", locationTime) || !get("a", locationTime) {
		t.Error("not asked again, or not remembered again, after its time")
	}
	r.forget("a")
	if get("a", locationTime) {
		t.Error("forgotten, and known")
	}
	for i := range 1000 {
		now = now.Add(locationTime / 20)
		get(fmt.Sprint(i), nowhereTime)
	}
	if n := len(r.latest) + len(r.former); n > 50 {
		t.Errorf("%d answers are kept", n)
	}
}

// BenchmarkLocate: a group whose producers are not remembered, beside 5000 others.
func BenchmarkLocate(b *testing.B) {
	var r remembered
	now, names := time.Unix(1000, 0), make([]string, 5000)
	ask := func() ([]string, time.Duration) { return nil, locationTime }
	for i := range names {
		names[i] = fmt.Sprint("group", i)
		r.get(names[i], now, ask)
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		r.forget(names[i%len(names)])
		r.get(names[i%len(names)], now, ask)
	}
}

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
	n.clock.Add(int64(calmTime + time.Second))
	for name, language := range map[string]uint8{"java": remoting.LanguageJava, "go": remoting.LanguageGo} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if !n.broker.RetryRouteWithoutBrokers("group7", conn, language) {
					b.Fatal("with brokers")
				}
			}
		})
	}
}
