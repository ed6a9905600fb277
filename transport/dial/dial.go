// Package dial connects to hosts by name while DNS is slow or silent, or while some of a name's addresses are silent.
//
// A lookup outlasts the connection attempt that began it, so a caller with a short time limit succeeds at a later try.
// A name keeps its addresses until DNS gives other addresses, or says that the name does not exist.
package dial

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// lookupTimeout leaves the system's resolver the time to try several servers.
	lookupTimeout = 30 * time.Second
	// lookupWait is how long a lookup may take before the addresses of the former lookup are tried.
	lookupWait = 100 * time.Millisecond
	// headStart is how long an address may be silent before the next address is tried beside it.
	headStart = 250 * time.Millisecond
)

// Dialer remembers the addresses of names. Its zero value uses the system. It is safe for concurrent use.
type Dialer struct {
	// Lookup returns the IP addresses of a name, and Connect opens a connection to an IP address.
	Lookup  func(ctx context.Context, host string) ([]string, error)
	Connect func(ctx context.Context, network, address string) (net.Conn, error)

	mu    sync.Mutex // guards names and the fields of each name
	names map[string]*name
}

// name is what is known about a host name.
type name struct {
	ips []string
	// demoted has the IP addresses that have failed, with the latest failure last.
	demoted []string
	// first is the first lookup, and running is the lookup in progress or nil.
	first, running *lookup
}

type lookup struct {
	began time.Time
	done  chan struct{}
	err   error // set before done is closed
}

// split returns the parts of an address, and whether its host needs a lookup.
func split(address string) (host, port string, isName bool) {
	host, port, _ = net.SplitHostPort(address) // The attempt to connect reports a malformed address.
	_, err := netip.ParseAddr(host)
	return host, port, host != "" && err != nil
}

// FirstLookup returns a channel that is closed when the host of an address has been looked up once, with any result.
// It returns nil for an IP address.
func (d *Dialer) FirstLookup(address string) <-chan struct{} {
	host, _, isName := split(address)
	if !isName {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names[host] == nil {
		d.refreshLocked(host)
	}
	return d.names[host].first.done
}

// refreshLocked begins a lookup unless a lookup is in progress.
func (d *Dialer) refreshLocked(host string) (*name, *lookup) {
	if d.names == nil {
		d.names = map[string]*name{}
	}
	n := cmp.Or(d.names[host], &name{})
	d.names[host] = n
	if n.running == nil {
		n.running = &lookup{began: time.Now(), done: make(chan struct{})}
		n.first = cmp.Or(n.first, n.running)
		go d.lookUp(host, n) // Nobody joins it, because the system's resolver cannot be interrupted.
	}
	return n, n.running
}

func (d *Dialer) lookUp(host string, n *name) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	resolve := d.Lookup
	if resolve == nil {
		resolve = net.DefaultResolver.LookupHost
	}
	ips, err := resolve(ctx, host)
	failure, isDNS := errors.AsType[*net.DNSError](err)

	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil || isDNS && failure.IsNotFound {
		n.ips = ips
	}
	n.running.err = err
	close(n.running.done)
	n.running = nil
}

// next returns the best IP address of a name that was not tried, or "".
func (d *Dialer) next(n *name, tried []string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	best := ""
	for _, ip := range n.ips {
		isBetter := best == "" || slices.Index(n.demoted, ip) < slices.Index(n.demoted, best)
		if isBetter && !slices.Contains(tried, ip) {
			best = ip
		}
	}
	return best
}

// DialContext is like the method of net.Dialer.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, isName := split(address)
	if !isName {
		return d.connect(ctx, network, address)
	}
	d.mu.Lock()
	n, l := d.refreshLocked(host)
	var slow <-chan time.Time
	if len(n.ips) > 0 {
		slow = time.After(lookupWait - time.Since(l.began))
	}
	d.mu.Unlock()

	var reason error = &net.DNSError{Err: "the name has no address", Name: host, IsNotFound: true}
	select {
	case <-l.done:
		reason = cmp.Or(l.err, reason)
	case <-slow:
	case <-ctx.Done():
		reason = &net.DNSError{Err: "DNS has not responded", Name: host, IsTimeout: true, UnwrapErr: ctx.Err()}
	}
	conn, err := d.race(ctx, n, network, port)
	if conn == nil && err == nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: reason}
	}
	return conn, err
}

func (d *Dialer) connect(ctx context.Context, network, address string) (net.Conn, error) {
	if d.Connect != nil {
		return d.Connect(ctx, network, address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// attempt is the result of connecting to one IP address.
type attempt struct {
	ip   string
	conn net.Conn
	err  error
}

// race returns the first connection to any address of a name, including the addresses that a lookup brings meanwhile.
// It returns neither a connection nor an error if the name has no address.
func (d *Dialer) race(ctx context.Context, n *name, network, port string) (_ net.Conn, err error) {
	ctx, cancel := context.WithCancel(ctx)
	results, open := make(chan attempt), 0
	defer func() {
		cancel()
		for range open {
			if late := <-results; late.err == nil {
				_ = late.conn.Close()
			}
		}
	}()
	var tried []string
	for {
		if ip := d.next(n, tried); ip != "" {
			tried = append(tried, ip)
			open++
			go func() {
				conn, err := d.connect(ctx, network, net.JoinHostPort(ip, port))
				results <- attempt{ip, conn, err}
			}()
		}
		if open == 0 {
			return nil, err
		}
		select {
		case <-time.After(headStart):
		case result := <-results:
			open--
			if result.err != nil {
				err = result.err
				continue
			}
			for _, overtaken := range tried[:slices.Index(tried, result.ip)] {
				d.demote(n, overtaken)
			}
			return d.observe(n, result.ip, result.conn), nil
		}
	}
}
