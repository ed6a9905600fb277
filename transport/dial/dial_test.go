package dial

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"raftmq/scripts/testkit"
)

// record is what DNS does at a lookup.
type record struct {
	delay time.Duration
	ips   string
	err   error
}

type connTo struct {
	net.Conn
	ip string
}

func (c connTo) RemoteAddr() net.Addr { return &net.UnixAddr{Name: c.ip} }

func TestDial(t *testing.T) {
	const limit, slow = time.Second, 5 * time.Second
	type step struct {
		dns  record
		want string // the address that is reached, or a part of the error
		took time.Duration
	}
	known := step{record{ips: "old"}, "old", 0}
	for name, steps := range map[string][]step{
		"a slow lookup serves the next try": {
			{record{slow, "old", nil}, "DNS has not responded", limit},
			{record{slow, "old", nil}, "old", lookupWait},
		},
		"silent DNS": slices.Concat([]step{known}, slices.Repeat([]step{
			{record{slow, "", &net.DNSError{IsTimeout: true}}, "old", lookupWait},
		}, 2)),
		"the name moves": {known, {record{ips: "new"}, "new", 0}},
		"the name moves while DNS is slow": {
			known, {record{slow, "new", nil}, "old", lookupWait}, {record{slow, "new", nil}, "new", lookupWait},
		},
		"the name is deleted": {known, {record{err: &net.DNSError{Err: "gone", IsNotFound: true}}, "gone", 0}},
		"the first address is silent": {
			{record{ips: "silent new"}, "new", headStart}, {record{ips: "silent new"}, "new", 0},
		},
		"the first address refuses": {{record{ips: "closed new"}, "new", 0}, {record{ips: "closed"}, "refused", 0}},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				var dns atomic.Pointer[record]
				d := Dialer{Connect: connect, Lookup: func(context.Context, string) ([]string, error) {
					r := dns.Load()
					time.Sleep(r.delay)
					return strings.Fields(r.ips), r.err
				}}
				for i, s := range steps {
					dns.Store(&s.dns)
					began := time.Now()
					got := reach(&d, limit)
					if !strings.Contains(got, s.want) || time.Since(began) != s.took {
						t.Errorf("step %d: %q after %s, want %q after %s", i, got, time.Since(began), s.want, s.took)
					}
					time.Sleep(time.Minute)
				}
			})
		})
	}
}

func reach(d *Dialer, limit time.Duration) string {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	conn, err := d.DialContext(ctx, "tcp", "node.test:1")
	if err != nil {
		return err.Error()
	}
	return conn.RemoteAddr().String()
}

func connect(ctx context.Context, _, address string) (net.Conn, error) {
	switch address {
	case "silent:1":
		<-ctx.Done()
		return nil, ctx.Err()
	case "closed:1":
		return nil, syscall.ECONNREFUSED
	}
	return connTo{ip: address}, nil
}
