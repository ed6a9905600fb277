package clients

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
)

type numbered uint64

func (c numbered) ID() uint64               { return uint64(c) }
func (numbered) RemoteAddr() netip.AddrPort { return netip.AddrPort{} }

// TestLimit: a user's clients stay within its limit whatever they do, those that are in keep their places, and all
// bytes come back.
func TestLimit(t *testing.T) {
	const limit, conns = 40_000, 20
	r, random := NewRegistry(nil), rand.New(rand.NewPCG(1, 2))
	refused := 0
	for range 5000 {
		conn := numbered(random.IntN(conns))
		user, name := fmt.Sprint("u", conn%2), fmt.Sprint("g", conn%2, random.IntN(30))
		h := Heartbeat{
			Client:    Client{Conn: conn, ID: "c", User: user, Limit: limit},
			Producers: []string{name},
			Consumers: []Consumer{{Group: name, Type: Passively, Subscriptions: []*Subscription{{
				Topic: "T", SubString: strings.Repeat("x", random.IntN(2000)), Version: random.Int64N(9),
			}}}},
		}
		switch n := random.IntN(10); {
		case n == 0:
			r.CloseConn(conn.ID())
		case n == 1:
			r.Unregister(conn.ID(), name, name)
		case n == 2:
			r.Resubscribe(name, conn.ID(), h.Consumers[0].Subscriptions[0])
		case !r.Heartbeat(h):
			refused++
		case !r.Heartbeat(Heartbeat{Client: h.Client, Producers: h.Producers}):
			t.Fatal("a heartbeat that adds nothing is refused")
		}
		if r.mu.held[user] > limit {
			t.Fatalf("%s holds %d bytes", user, r.mu.held[user])
		}
	}
	for conn := range uint64(conns) {
		r.CloseConn(conn)
	}
	if refused == 0 || len(r.mu.held) > 0 {
		t.Errorf("%d heartbeats were refused; left over: %v", refused, r.mu.held)
	}
}
