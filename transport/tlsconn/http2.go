package tlsconn

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"slices"
	"sync"
	"time"
)

// protocolHTTP2 is the name under which a client asks for HTTP/2 in its handshake (ALPN). Every gRPC client does.
const protocolHTTP2 = "h2"

// errNoTLS ends a handshake at a port that has TLS for HTTP/2 only.
var errNoTLS = errors.New("this node has no security folder, so only gRPC clients can use TLS")

// WithHTTP2 returns a port like p that also agrees to HTTP/2.
//
// If p is nil, the port serves plain text, and TLS for HTTP/2 only, with a certificate that it signs itself at the
// first handshake. RocketMQ's gRPC clients for Java and Go use TLS by default and accept any certificate.
func (p *Port) WithHTTP2() *Port {
	if p == nil {
		config := sync.OnceValues(selfSigned)
		return &Port{Config: &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			if wantsHTTP2(hello) {
				return config()
			}
			// No alert is sent: a Dialer recognizes a port without TLS by the closed connection.
			_ = hello.Conn.Close()
			return nil, errNoTLS
		}}}
	}
	port := *p
	port.Config = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		config, err := p.configFor(hello)
		if err == nil && wantsHTTP2(hello) {
			config = config.Clone()
			config.NextProtos = []string{protocolHTTP2}
		}
		return config, err
	}}
	return &port
}

func (p *Port) configFor(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if p.Config.GetConfigForClient == nil {
		return p.Config, nil
	}
	return p.Config.GetConfigForClient(hello)
}

func wantsHTTP2(hello *tls.ClientHelloInfo) bool {
	return slices.Contains(hello.SupportedProtos, protocolHTTP2)
}

// HTTP2 reports whether both sides have agreed on HTTP/2.
func (c *Conn) HTTP2() bool { return c.ConnectionState().NegotiatedProtocol == protocolHTTP2 }

// selfSigned returns a configuration whose key exists in this process only. It encrypts, and proves nothing.
func selfSigned() (*tls.Config, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: "RaftMQ node without a security folder"},
		NotBefore:   now.AddDate(0, 0, -1),
		NotAfter:    now.AddDate(10, 0, 0),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		NextProtos:   []string{protocolHTTP2},
		MinVersion:   tls.VersionTLS12,
	}, nil
}
