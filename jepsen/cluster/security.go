package cluster

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftmq/transport/client"
	"raftmq/transport/tlsconn"
)

// security has what the clients of a cluster with Config.Secure need. Both broker groups share it.
type security struct {
	tls           *tlsconn.Dialer
	administrator client.Credentials
	httpToken     string
}

func (c *Cluster) securityPath(name string) string { return filepath.Join(c.cfg.Dir, "security", name) }

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address) // The connection to a malformed address fails with its own error.
	return host
}

// secure creates the certificate authority and the security folders of all nodes.
func (c *Cluster) secure() error {
	args := []string{"security", "init", c.securityPath("")}
	for _, n := range c.AllNodes() {
		args = append(args, "--node", n.ID+"="+hostOf(n.Addrs.Client))
	}
	if _, err := Output(c.LocalCommand(context.Background(), args...)); err != nil {
		return err
	}
	dialer, err := tlsconn.LoadDialer(c.securityPath("ca.pem"), "")
	if err != nil {
		return err
	}
	token, err := os.ReadFile(c.securityPath("http.token"))
	if err != nil {
		return err
	}
	keys, err := os.ReadFile(c.securityPath("tools.yml"))
	if err != nil {
		return err
	}
	administrator, err := parseCredentials(keys)
	if err != nil {
		return err
	}
	for _, g := range c.Groups() {
		g.security = &security{tls: dialer, administrator: administrator, httpToken: strings.TrimSpace(string(token))}
	}
	return nil
}

// parseCredentials reads keys that a command has generated.
func parseCredentials(text []byte) (keys client.Credentials, err error) {
	_, err = fmt.Sscanf(string(text), "accessKey: %s\nsecretKey: %s", &keys.AccessKey, &keys.SecretKey)
	return keys, err
}

// asAdministrator returns the context for the harness's own requests to nodes.
func (c *Cluster) asAdministrator(ctx context.Context) context.Context {
	if c.security == nil {
		return ctx
	}
	return client.With(ctx, client.Options{Credentials: c.security.administrator, TLS: c.security.tls})
}

// dial uses TLS for a node of a secure cluster, and offers the given protocols in the handshake. It uses plain text for
// a gateway, which encrypts its own connections to the nodes.
func (c *Cluster) dial(ctx context.Context, address string, protocols ...string) (net.Conn, error) {
	host := hostOf(address)
	isGateway := slices.ContainsFunc(c.gateways, func(g *Gateway) bool { return hostOf(g.NameServer) == host })
	if c.security == nil || isGateway {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	dialer := tls.Dialer{Config: c.security.tls.Config(host)}
	dialer.Config.NextProtos = protocols
	return dialer.DialContext(ctx, "tcp", address)
}

// DialGRPC opens the connection of a gRPC client to a node or a gateway, with TLS where the cluster needs it.
func (c *Cluster) DialGRPC(ctx context.Context, address string) (net.Conn, error) {
	return c.dial(ctx, address, "h2")
}

// CreateUser creates a user of a secure cluster who is no administrator, and may use the topics and consumer groups
// whose names begin with prefix or with "jepsen". It waits until all nodes know the user, and returns the options for
// client.With.
func (c *Cluster) CreateUser(ctx context.Context, name, prefix string) (client.Options, error) {
	options := client.Options{
		Dial: func(ctx context.Context, _, address string) (net.Conn, error) { return c.dial(ctx, address) },
	}
	keys, err := Output(c.Command(ctx, "user", "create", name))
	if err != nil {
		return options, err
	}
	options.Credentials, err = parseCredentials(keys)
	if err != nil {
		return options, err
	}
	_, err = Output(c.Command(ctx, "acl", "set", name, "--allow", "all", "--cluster",
		"--topic", prefix+"*", "--group", prefix+"*", "--topic", "jepsen*", "--group", "jepsen*"))
	if err != nil {
		return options, err
	}
	for _, n := range c.AllNodes() {
		for {
			_, err := Status(client.With(ctx, options), n.Addrs.Client, -1)
			if err == nil {
				break
			}
			if pause(ctx, 200*time.Millisecond) != nil {
				return options, fmt.Errorf("cluster: %s does not serve the user %s: %w", n.ID, name, err)
			}
		}
	}
	return options, nil
}

// Page returns a page of the node's HTTP port, such as /metrics.
func (n *Node) Page(ctx context.Context, path string) ([]byte, error) {
	return getPage(ctx, n.cluster.security, n.Addrs.HTTP, path)
}

// Page returns a page of the gateway's HTTP port.
func (g *Gateway) Page(ctx context.Context, path string) ([]byte, error) {
	return getPage(ctx, nil, g.HTTP, path)
}

func getPage(ctx context.Context, s *security, address, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{DisableKeepAlives: true, DisableCompression: true}
	if s != nil {
		request.URL.Scheme = "https"
		request.Header.Set("Authorization", "Bearer "+s.httpToken)
		transport.TLSClientConfig = s.tls.Config(hostOf(address))
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("cluster: %s: %w", request.URL, err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("cluster: %s: %s", request.URL, response.Status)
	}
	return io.ReadAll(response.Body)
}
