package survey

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"syscall"

	"raftmq/fsm/phrase"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
	"raftmq/transport/tlsconn"
)

func isForbidden(err error) bool {
	var refused *client.ResponseError
	return errors.As(err, &refused) && refused.Code == remoting.ResponseNoPermission
}

// expired reports whether the node's certificate, or that of its authority, is not valid now.
func expired(err error) bool {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	return ok && invalid.Reason == x509.Expired
}

// expiredAlert is the text of the TLS alert certificate_expired. Package tls has no exported type for an alert that it
// has received, so TestExpiredCertificatesAreNamed provokes it.
const expiredAlert = "remote error: tls: expired certificate"

// ownExpired reports whether the node has said so of the caller's certificate.
func ownExpired(err error) bool { return err != nil && strings.Contains(err.Error(), expiredAlert) }

// failsTLS reports whether a node runs, but no TLS connection with it can be made.
func failsTLS(n Node) bool { return errors.Is(n.Cause, tlsconn.ErrHandshake) || ownExpired(n.Cause) }

// closesConnection reports whether a node has behaved as a port with TLS does towards a client without TLS.
func closesConnection(n Node) bool {
	return errors.Is(n.Cause, client.ErrConnClosed) && !errors.Is(n.Cause, client.ErrHTTP)
}

// Silence says why an address gave no answer, and what to do.
func Silence(err error) (reason, cure string) {
	const other = "start the node, or name another address"
	var dns *net.DNSError
	var address *net.AddrError
	var refused *client.ResponseError
	switch {
	case isForbidden(err) && errors.As(err, &refused):
		return refused.Error(), "name a user with the required permission: --credentials FILE"
	case WaitsForLeader(err) && errors.As(err, &refused):
		return refused.Remark, "run raftmq cluster status with the addresses of the nodes"
	case expired(err):
		return "its certificate has expired or is not valid yet", "check the clocks, or run raftmq security renew " +
			"DIR and copy the new files to the node (docs/operations/key-rotation.md)"
	case ownExpired(err):
		return "it says that the certificate of --tls-cert has expired", "use a newer one (docs/operations/security.md)"
	case errors.Is(err, client.ErrHTTP):
		return "this port speaks HTTP", "name the node's client port, 9876 by default"
	case errors.As(err, &dns) && dns.IsNotFound:
		return "unknown host name " + dns.Name, "correct the name, or use the IP address"
	case errors.As(err, &address):
		return "the host name " + address.Addr + " has no address", "correct the name, or use the IP address"
	case errors.As(err, &dns):
		return "the host name " + dns.Name + " cannot be looked up", "use the IP address, or check the name service"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused", other
	case errors.Is(err, context.DeadlineExceeded) && errors.Is(err, client.ErrNoAnswer):
		return "connected, but no reply in time",
			"look at the node's log, and check that this is its client port, 9876 by default"
	case errors.Is(err, client.ErrConnClosed):
		return "it closed the connection", "check that this is the node's client port, 9876 by default; " +
			"if the cluster requires TLS, use --tls-ca"
	case errors.Is(err, tlsconn.ErrHandshake):
		return strings.TrimPrefix(err.Error(),
				"client: "), "check --tls-ca, and that the node's certificate names this " +
				"address; without TLS on the node, leave --tls-ca out"
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, syscall.ETIMEDOUT):
		return "no connection in time", "start the node or its machine, or check the network and firewalls"
	}
	return strings.TrimPrefix(err.Error(), "client: "), other
}

// WaitsForLeader reports whether a request for the status has failed at a gateway that has no leader.
func WaitsForLeader(err error) bool {
	refused, ok := errors.AsType[*client.ResponseError](err)
	return ok && refused.Code == remoting.ResponseServiceNotAvailable &&
		strings.HasPrefix(refused.Remark, phrase.Gateway)
}
