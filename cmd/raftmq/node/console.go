package node

import (
	"net/http"
	"os"

	"raftmq/transport/client"
	"raftmq/transport/console"
)

// openConsole returns the handler of the web console, nil if it is off.
func (n *node) openConsole() http.Handler {
	if !n.cfg.Console {
		return nil
	}
	advertised, _ := splitPort(n.cfg.HTTPAdvertise)
	hosts := append([]string{advertised}, n.cfg.ConsoleHosts...)
	if name, err := os.Hostname(); err == nil {
		hosts = append(hosts, name)
	}
	n.console = console.New(console.Config{
		NodeID:        n.cfg.NodeID,
		ClusterName:   n.cfg.ClusterName,
		ClientAddr:    n.cfg.ClientAdvertise,
		Options:       client.OptionsOf(n.ctx),
		KnowsLeader:   func() bool { return n.raft.State().LeaderID != "" },
		Hosts:         hosts,
		Access:        n.cfg.secure.access(),
		TrustLoopback: n.cfg.TLSClientAuth != ClientAuthRequire,
		Audit:         n.logger.Named("audit"),
	})
	return n.console
}

// ConsoleURL is where a browser finds the web console.
func (c *Config) ConsoleURL() string {
	if c.SecurityDir != "" {
		return "https://" + c.HTTPAdvertise + "/ui/"
	}
	return "http://" + c.HTTPAdvertise + "/ui/"
}
