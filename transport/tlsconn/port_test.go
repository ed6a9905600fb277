package tlsconn

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/scripts/testkit"
)

// echoServer sends back what it gets, on a port of the given kind; nil is one without TLS that closes connections as
// RaftMQ's ports do when they cannot read what comes.
func echoServer(t *testing.T, port *Port) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if port != nil {
		l = port.Listen(l)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				defer c.Close()
				b := make([]byte, 100<<10)
				for first := true; ; first = false {
					n, err := c.Read(b)
					if err != nil || first && b[0] == recordHandshake {
						return
					}
					if _, err := c.Write(b[:n]); err != nil {
						return
					}
				}
			})
		}
	})
	t.Cleanup(func() {
		l.Close()
		wg.Wait()
	})
	return l.Addr().String()
}

func connector(address string) func(context.Context) (net.Conn, error) {
	return func(ctx context.Context) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "tcp", address)
	}
}

// TestModes: who reaches which port.
func TestModes(t *testing.T) {
	cfg := testkit.TLS(t)
	config := func(string) *tls.Config { return cfg }
	for _, tc := range []struct {
		name   string
		port   *Port
		dialer *Dialer
		secure bool
		ok     bool
	}{
		{"plain to disabled", nil, nil, false, true},
		{"plain to permissive", &Port{Config: cfg}, nil, false, true},
		{"plain to enforcing", &Port{Config: cfg, Required: true}, nil, false, false},
		{"TLS to disabled", nil, &Dialer{Config: config}, false, false},
		{"TLS to permissive", &Port{Config: cfg}, &Dialer{Config: config}, true, true},
		{"TLS to enforcing", &Port{Config: cfg, Required: true}, &Dialer{Config: config}, true, true},
		{"either to disabled", nil, &Dialer{Config: config, OrPlain: yes}, false, true},
		{"either to permissive", &Port{Config: cfg}, &Dialer{Config: config, OrPlain: yes}, true, true},
		{"either to enforcing", &Port{Config: cfg, Required: true}, &Dialer{Config: config, OrPlain: yes}, true, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			address := echoServer(t, tc.port)
			c, err := tc.dialer.Dial(t.Context(), address, connector(address))
			if err == nil {
				defer c.Close()
				if _, secure := c.(*Conn); secure != tc.secure {
					t.Errorf("TLS is %t", secure)
				}
				err = echo(c, bytes.Repeat([]byte("payload "), 30_000))
			}
			if (err == nil) != tc.ok {
				t.Errorf("error %v", err)
			}
		})
	}
}

// echo sends and receives bytes at the same time.
func echo(c net.Conn, sent []byte) error {
	wrote := make(chan error, 1)
	go func() {
		_, err := c.Write(sent)
		wrote <- err
	}()
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(c, got); err != nil {
		return errors.Join(err, <-wrote)
	}
	if !bytes.Equal(got, sent) {
		return errors.New("other bytes came back")
	}
	return <-wrote
}

// TestNoPlainForBadCertificates: a server that has TLS, but whose certificate is not trusted, is
// not talked to in plain text.
func TestNoPlainForBadCertificates(t *testing.T) {
	address := echoServer(t, &Port{Config: testkit.TLS(t)})
	otherAuthority := testkit.TLS(t)
	d := &Dialer{Config: func(string) *tls.Config { return otherAuthority }, OrPlain: yes}
	c, err := d.Dial(t.Context(), address, connector(address))
	var unknown *tls.CertificateVerificationError
	if !errors.As(err, &unknown) || !errors.Is(err, ErrHandshake) {
		t.Fatalf("connection %v, error %v", c, err)
	}
}

// TestUnfinishedHandshake: a peer that begins a handshake and does not finish it is closed in time.
func TestUnfinishedHandshake(t *testing.T) {
	cfg := testkit.TLS(t)
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		go func() { _, _ = theirs.Write([]byte{recordHandshake, 3, 1}) }()
		start := time.Now()
		_, _, err := (&Port{Config: cfg}).Open(ours)
		if !errors.Is(err, ErrHandshake) || time.Since(start) != handshakeTimeout {
			t.Errorf("after %s: %v", time.Since(start), err)
		}
		if _, err := theirs.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("the socket is open: %v", err)
		}
	})
}

// TestWriteBuffers: many small buffers and large ones arrive whole and in order; unreadable memory is an error.
func TestWriteBuffers(t *testing.T) {
	cfg := testkit.TLS(t)
	address := echoServer(t, &Port{Config: cfg})
	d := &Dialer{Config: func(string) *tls.Config { return cfg }}
	socket, err := d.Dial(t.Context(), address, connector(address))
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	c := socket.(*Conn)
	var list net.Buffers
	for i := range 300 {
		list = append(list, bytes.Repeat([]byte{byte(i)}, i*i%3000))
	}
	list = append(list, bytes.Repeat([]byte("large"), 40_000), nil, []byte("end"))
	want := bytes.Join(list, nil)
	wrote := make(chan error, 1)
	go func() {
		n, err := c.WriteBuffers(list)
		if err == nil && n != int64(len(want)) {
			err = io.ErrShortWrite
		}
		wrote <- err
	}()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, want) {
		t.Errorf("other bytes came back, %v", err)
	}
	if err := <-wrote; err != nil {
		t.Error(err)
	}
	hole, err := syscall.Mmap(-1, 0, 4096, syscall.PROT_NONE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Munmap(hole) }()
	if _, err := c.WriteBuffers(net.Buffers{[]byte("x"), hole}); !errors.Is(err, syscall.EFAULT) {
		t.Errorf("unreadable memory: %v", err)
	}
}

// memoryConn is a peer that has sent some bytes and is gone.
type memoryConn struct {
	net.Conn // nil: no test calls other methods
	in       *bytes.Reader
}

func (c *memoryConn) Read(b []byte) (int, error)         { return c.in.Read(b[:min(len(b), 7)]) }
func (c *memoryConn) Write(b []byte) (int, error)        { return len(b), nil }
func (c *memoryConn) Close() error                       { return nil }
func (c *memoryConn) SetWriteDeadline(t time.Time) error { return nil }

// FuzzOpen: whatever a peer sends first, it is plain text that arrives unchanged, or a handshake that fails.
func FuzzOpen(f *testing.F) {
	cfg := testkit.TLS(f)
	f.Add([]byte{})
	f.Add([]byte{0, 0, 0, 9, 0, 0, 0, 5})
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	f.Add([]byte{recordHandshake, 3, 1, 0, 5, 1, 0, 0, 1, 3})
	f.Add([]byte{recordHandshake, 3, 1, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, sent []byte) {
		port := &Port{Config: cfg}
		a := port.Accepted(&memoryConn{in: bytes.NewReader(sent)})
		got, err := io.ReadAll(a)
		if len(sent) > 0 && sent[0] == recordHandshake {
			if !errors.Is(err, ErrHandshake) {
				t.Errorf("handshake %x: read %x, %v", sent, got, err)
			}
			return
		}
		if err != nil || !bytes.Equal(got, sent) {
			t.Errorf("sent %x, read %x, %v", sent, got, err)
		}
		port.Required = true
		if err := port.Accepted(&memoryConn{in: bytes.NewReader(sent)}).Open(); len(sent) > 0 &&
			!errors.Is(err, ErrPlain) {
			t.Errorf("%x on a port that requires TLS: %v", sent, err)
		}
	})
}

func yes() bool { return true }
