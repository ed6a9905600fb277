package transport

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"
	"raftmq/transport/tlsconn"
)

func echoHTTP2(_ *Conn, stream net.Conn) { _, _ = io.Copy(stream, stream) }

// speak sends the start of HTTP/2 and reports whether it came back.
func speak(t *testing.T, addr string, secure *tls.Config) (net.Conn, bool) {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	if secure != nil {
		secure = secure.Clone()
		secure.NextProtos = []string{"grpc-exp", "h2"}
		c = tls.Client(c, secure)
	}
	const preface = "PRI * HTTP/2.0"
	got := make([]byte, len(preface))
	if _, err = io.WriteString(c, preface); err == nil {
		_, err = io.ReadFull(c, got)
	}
	return c, err == nil && string(got) == preface
}

func TestHTTP2SharesThePort(t *testing.T) {
	own, anyCertificate := testkit.TLS(t), &tls.Config{InsecureSkipVerify: true}
	for name, c := range map[string]struct {
		port   *tlsconn.Port
		client *tls.Config
		served bool
	}{
		"plain":                      {nil, nil, true},
		"self-signed":                {nil, anyCertificate, true},
		"the node's certificate":     {&tlsconn.Port{Config: own, Required: true}, own, true},
		"plain beside TLS":           {&tlsconn.Port{Config: own}, nil, true},
		"plain when TLS is required": {&tlsconn.Port{Config: own, Required: true}, nil, false},
	} {
		_, addr := startServer(t, Config{TLS: c.port, HTTP2: echoHTTP2}, registerEcho)
		if _, served := speak(t, addr, c.client); served != c.served {
			t.Errorf("%s: served is %t", name, served)
		}
		if c.port == nil || !c.port.Required {
			p := dialPeer(t, addr)
			if p.send(request(codeEcho, 1, "frame")); string(p.mustReceive().Body) != "frame" {
				t.Errorf("%s: remoting is not served", name)
			}
		}
	}
}

// A node that turns TLS on dials the others with TLS first, and must still see that this one has none for remoting.
func TestSelfSignedCertificateIsForHTTP2Only(t *testing.T) {
	_, addr := startServer(t, Config{HTTP2: echoHTTP2}, registerEcho)
	c, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true})
	var alert *net.OpError
	if err == nil || errors.As(err, &alert) && alert.Op == "remote error" {
		t.Fatalf("%v, %v; want a closed connection", c, err)
	}
}

func TestTurnAwayClosesHTTP2(t *testing.T) {
	s, addr := startServer(t, Config{HTTP2: echoHTTP2}, registerEcho)
	open, _ := speak(t, addr, nil)
	if stats := s.Stats(); stats.Conns != 1 || stats.Plain != 1 {
		t.Errorf("%d connections, %d of them plain", stats.Conns, stats.Plain)
	}
	s.TurnAway(remoting.IsOwn)
	if _, err := open.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the open connection: %v", err)
	}
	if _, served := speak(t, addr, nil); served {
		t.Error("a new connection is served")
	}
	s.TurnAway(nil)
	if _, served := speak(t, addr, nil); !served {
		t.Error("no connection is served afterwards")
	}
}
