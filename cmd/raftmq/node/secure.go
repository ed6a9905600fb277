package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"sync"
	"sync/atomic"

	"raftmq/membership"
	"raftmq/transport/auth"
	"raftmq/transport/client"
	"raftmq/transport/keys"
	"raftmq/transport/metrics"
	"raftmq/transport/raftstream"
	"raftmq/transport/remoting"
	"raftmq/transport/tlsconn"

	"github.com/hashicorp/go-hclog"
)

// Values of TLSMode and PeerTLSMode, as RocketMQ names them.
const (
	TLSDisabled   = "disabled"
	TLSPermissive = "permissive"
	TLSEnforcing  = "enforcing"
)

// Values of TLSClientAuth, as RocketMQ names them.
const (
	ClientAuthNone     = "none"
	ClientAuthOptional = "optional"
	ClientAuthRequire  = "require"
)

var clientAuth = map[string]tls.ClientAuthType{
	ClientAuthOptional: tls.VerifyClientCertIfGiven,
	ClientAuthRequire:  tls.RequireAndVerifyClientCert,
}

// secure is what a process has of --security-dir, for its whole life. Nil: nothing is secured.
type secure struct {
	*keys.Watcher
	key *auth.ClusterKey // follows the folder
	// settings are the modes without those of the folder, modes those that count now.
	settings  remoting.SecurityModes
	modes     atomic.Pointer[remoting.SecurityModes]
	tolerated tolerated

	users atomic.Pointer[auth.Access] // whose secrets new cluster keys must open; nil before the tables are open

	mu         sync.Mutex // guards the following
	gossipKeys [][]byte
	members    *membership.Membership // gets new keys; nil before gossip is open
}

// newSecure returns nil without a security folder.
func newSecure(cfg *Config, logger hclog.Logger) *secure {
	if cfg.Security == nil {
		return nil
	}
	s := &secure{
		key:        clusterKey(cfg.Security),
		gossipKeys: cfg.Security.GossipKeys,
		settings:   cfg.securitySettings(),
	}
	s.setModes(cfg.securityModes())
	if modes := cfg.securityModes(); modes != s.settings {
		logger.Warn(`modes of "raftmq security mode" count in place of the settings; write them into the settings too`,
			"modes", modes.String(), "settings", s.settings.String())
	}
	s.Watcher = keys.NewWatcher(cfg.Security, clientAuth[cfg.TLSClientAuth], logger, s.use)
	return s
}

func clusterKey(f *keys.Folder) *auth.ClusterKey {
	key, err := auth.NewClusterKey(f.ClusterKeys...)
	if err != nil {
		panic(err) // the lengths were checked when the folder was read
	}
	return key
}

// use changes to the keys and modes of a changed folder.
func (s *secure) use(f *keys.Folder) error {
	next := clusterKey(f)
	if users := s.users.Load(); users != nil {
		if err := users.CheckKey(next); err != nil {
			return fmt.Errorf("cluster.key: %w", err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.key.Replace(next) // before gossip announces this node's tags with it
	if s.members != nil {
		if err := s.members.SetKeys(f.GossipKeys); err != nil {
			return fmt.Errorf("gossip.key: %w", err)
		}
	}
	s.gossipKeys = f.GossipKeys
	s.setModes(keys.Over(s.settings, f.Modes))
	return nil
}

// clientPort is how ports for clients treat connections.
func (s *secure) clientPort() *tlsconn.Port {
	if s == nil {
		return nil
	}
	return &tlsconn.Port{Config: s.Clients(), Required: true, Tolerates: s.tolerated.plainClient.while(s.plainClients)}
}

// httpPort is how the HTTP port treats connections.
func (s *secure) httpPort() *tlsconn.Port {
	if s == nil {
		return nil
	}
	return &tlsconn.Port{Config: s.Pages(), Required: true, Tolerates: s.tolerated.plainHTTP.while(s.plainClients)}
}

// with returns a context whose requests to other nodes are secured.
func (s *secure) with(ctx context.Context) context.Context {
	if s == nil {
		return ctx
	}
	options := client.OptionsOf(ctx)
	// Other nodes' access control may be on while this node's is not yet.
	options.Credentials, options.CurrentSecret = client.Credentials{AccessKey: auth.NodeUser}, s.key.NodeSecret
	options.TLS = &tlsconn.Dialer{Config: s.Dial, OrPlain: s.plainClients}
	return client.With(ctx, options)
}

// raft secures the Raft port.
func (s *secure) raft(cfg *raftstream.Config) {
	if s == nil {
		return
	}
	cfg.Port = &tlsconn.Port{Config: s.Peers(), Required: true, Tolerates: s.plainPeers}
	cfg.Dialer = &tlsconn.Dialer{Config: s.Dial, OrPlain: s.plainPeers}
	cfg.Names = keys.Names
}

// openGossip opens the membership with this process's keys, which change while it runs.
func (s *secure) openGossip(cfg membership.Config) (*membership.Membership, error) {
	if s == nil {
		return membership.Open(cfg)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	cfg.Keys, cfg.AcceptPlain, cfg.Proofs = s.gossipKeys, s.plainPeers, s.key.Proofs
	members, err := membership.Open(cfg)
	s.members = members
	return members, err
}

// access says who may see the HTTP pages.
func (s *secure) access() metrics.Access {
	if s == nil {
		return metrics.Access{}
	}
	return metrics.Access{
		Tokens: func() (all, metrics []string) {
			f := s.Folder()
			return f.Tokens, f.MetricsTokens
		},
		Required:  true,
		Tolerates: s.tolerated.tokenless.while(s.anyUser),
	}
}

// securityMetrics are figures about access to this node.
func (c *Config) securityMetrics() []metrics.Metric {
	flag := func(on bool) float64 {
		if on {
			return 1
		}
		return 0
	}
	list := []metrics.Metric{{
		Name:  "unprotected",
		Help:  "1 if clients or nodes of other machines need no credentials",
		Value: func() float64 { return flag(c.Unprotected() != "") },
	}}
	s := c.secure
	if s == nil {
		return list
	}
	return append(list,
		metrics.Metric{
			Name:  "tls_certificate_expiry_timestamp_seconds",
			Help:  "when this node's certificate expires, Unix time",
			Value: func() float64 { return float64(s.Folder().Certificate.Leaf.NotAfter.Unix()) },
		},
		metrics.Metric{
			Name:  "security_dir_invalid",
			Help:  "1 while the files of --security-dir cannot be used; what was read before stays in use",
			Value: func() float64 { return flag(s.Failing()) },
		})
}
