package keys

import (
	"context"
	"crypto/tls"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/membership"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/client"
	"raftmq/transport/metrics"
	"raftmq/transport/raftstream"
	"raftmq/transport/tlsconn"

	"github.com/hashicorp/go-hclog"
)

// The modes of TLS, as RocketMQ names them. Access control has the same ones.
const (
	Disabled   = "disabled"
	Permissive = "permissive"
	Enforcing  = "enforcing"
)

// Values of --tls-client-auth, as RocketMQ names them.
const (
	ClientAuthNone     = "none"
	ClientAuthOptional = "optional"
	ClientAuthRequire  = "require"
)

var clientAuthTypes = map[string]tls.ClientAuthType{
	ClientAuthOptional: tls.VerifyClientCertIfGiven,
	ClientAuthRequire:  tls.RequireAndVerifyClientCert,
}

// Keyring secures each port of a process with the present content of its security folder. The methods that configure a
// port or a part can be called on a nil Keyring, which secures nothing.
type Keyring struct {
	*Watcher
	key      *auth.ClusterKey
	settings api.SecurityModes // the modes without those of the folder
	modes    atomic.Pointer[api.SecurityModes]
	// These say when the node last served something that enforcing would refuse, or began to look for it.
	plainClient, plainHTTP, passed, tokenless lastTime

	users atomic.Pointer[auth.Access] // New cluster keys must open their secrets. It is nil before the tables are open.

	mu         sync.Mutex // guards the following
	gossipKeys [][]byte
	members    *membership.Membership // nil before gossip is open
}

// NewKeyring begins with a folder that was read. Its modes override those of the settings.
func NewKeyring(f *Folder, settings api.SecurityModes, clientAuth string, logger hclog.Logger) *Keyring {
	k := &Keyring{key: clusterKey(f), gossipKeys: f.GossipKeys, settings: settings}
	k.setModes(Over(settings, f.Modes))
	if modes := k.Modes(); modes != settings {
		logger.Warn(`modes of "raftmq security mode" count in place of the settings; write them into the settings too`,
			"modes", modes.String(), "settings", settings.String())
	}
	k.Watcher = NewWatcher(f, clientAuthTypes[clientAuth], logger, k.use)
	return k
}

func clusterKey(f *Folder) *auth.ClusterKey {
	key, err := auth.NewClusterKey(f.ClusterKeys...)
	if err != nil {
		panic(err) // The lengths were checked when the folder was read.
	}
	return key
}

// use changes to the keys and modes of a changed folder.
func (k *Keyring) use(f *Folder) error {
	next := clusterKey(f)
	if users := k.users.Load(); users != nil {
		if err := users.CheckKey(next); err != nil {
			return fmt.Errorf("cluster.key: %w", err)
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.key.Replace(next) // Gossip announces this node's tags with it below.
	if k.members != nil {
		if err := k.members.SetKeys(f.GossipKeys); err != nil {
			return fmt.Errorf("gossip.key: %w", err)
		}
	}
	k.gossipKeys = f.GossipKeys
	k.setModes(Over(k.settings, f.Modes))
	return nil
}

// Modes returns the modes that apply now.
func (k *Keyring) Modes() api.SecurityModes { return *k.modes.Load() }

// setModes is called with k.mu held, or before k is used.
func (k *Keyring) setModes(modes api.SecurityModes) {
	if before := k.modes.Swap(&modes); before != nil && before.AccessControl != modes.AccessControl {
		k.passed.note() // Disabled access control does not look at requests.
		if users := k.users.Load(); users != nil {
			users.SetMode(auth.Mode(modes.AccessControl))
		}
	}
}

func (k *Keyring) plainClients() bool { return k.modes.Load().TLS != Enforcing }
func (k *Keyring) anyUser() bool      { return k.modes.Load().AccessControl != Enforcing }

// PlainPeers reports whether nodes without a certificate are accepted.
func (k *Keyring) PlainPeers() bool { return k == nil || k.modes.Load().PeerTLS != Enforcing }

// ClientPort returns how the ports for clients treat connections.
func (k *Keyring) ClientPort() *tlsconn.Port {
	if k == nil {
		return nil
	}
	return &tlsconn.Port{Config: k.Clients(), Required: true, Tolerates: k.plainClient.while(k.plainClients)}
}

// HTTPPort returns how the HTTP port treats connections.
func (k *Keyring) HTTPPort() *tlsconn.Port {
	if k == nil {
		return nil
	}
	return &tlsconn.Port{Config: k.Pages(), Required: true, Tolerates: k.plainHTTP.while(k.plainClients)}
}

// HTTPAccess returns who may see the HTTP pages.
func (k *Keyring) HTTPAccess() metrics.Access {
	if k == nil {
		return metrics.Access{}
	}
	return metrics.Access{
		Tokens: func() (all, metrics []string) {
			f := k.Folder()
			return f.Tokens, f.MetricsTokens
		},
		Required:  true,
		Tolerates: k.tokenless.while(k.anyUser),
	}
}

// With returns a context whose requests to other nodes are encrypted and signed.
func (k *Keyring) With(ctx context.Context) context.Context {
	if k == nil {
		return ctx
	}
	options := client.OptionsOf(ctx)
	// Other nodes may check requests while this node does not yet.
	options.Credentials, options.CurrentSecret = client.Credentials{AccessKey: auth.NodeUser}, k.key.NodeSecret
	options.TLS = &tlsconn.Dialer{Config: k.Dial, OrPlain: k.plainClients}
	return client.With(ctx, options)
}

// OpenRaftPort opens the Raft port.
func (k *Keyring) OpenRaftPort(cfg raftstream.Config) (*raftstream.Layer, error) {
	if k != nil {
		cfg.Port = &tlsconn.Port{Config: k.Peers(), Required: true, Tolerates: k.PlainPeers}
		cfg.Dialer = &tlsconn.Dialer{Config: k.Dial, OrPlain: k.PlainPeers}
		cfg.Names = Names
	}
	return raftstream.Open(cfg)
}

// OpenGossip opens gossip, whose keys follow the folder from then on.
func (k *Keyring) OpenGossip(cfg membership.Config) (_ *membership.Membership, err error) {
	if k == nil {
		return membership.Open(cfg)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	cfg.Keys, cfg.AcceptPlain, cfg.Proofs = k.gossipKeys, k.PlainPeers, k.key.Proofs
	k.members, err = membership.Open(cfg)
	return k.members, err
}

// NewAccess makes the access control of clients' requests, whose key and mode follow the folder from then on.
func (k *Keyring) NewAccess(cfg auth.Config) (*auth.Access, error) {
	if k == nil {
		cfg.Mode = auth.Disabled
		return auth.New(cfg)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	cfg.Mode, cfg.Key, cfg.OnPassed = auth.Mode(k.Modes().AccessControl), k.key, k.passed.note
	cfg.FirstAdministrator = func() (name, secret string) {
		first := k.Folder().Administrator
		return first.AccessKey, first.SecretKey
	}
	users, err := auth.New(cfg)
	k.users.Store(users)
	k.passed.note()
	return users, err
}

// Change changes the folder's keys or modes and uses them at once.
func (k *Keyring) Change(c api.SecurityChange) error { return k.Watcher.Change(c, k.settings) }

// State returns what "raftmq security" asks a node about. It must be called after NewAccess.
func (k *Keyring) State(nodeID string) api.SecurityState {
	return api.SecurityState{
		NodeID:              nodeID,
		Keys:                k.Folder().Keys(),
		Modes:               k.Modes(),
		ToReseal:            len(k.users.Load().ToReseal()),
		NoPlainClientMillis: k.plainClient.millisAgo(),
		NoPlainHTTPMillis:   k.plainHTTP.millisAgo(),
		NoPassedMillis:      k.passed.millisAgo(),
		NoTokenlessMillis:   k.tokenless.millisAgo(),
	}
}

// lastTime is when something last happened. The zero value is the start of the process.
type lastTime struct{ sinceStart atomic.Int64 }

var processStart = time.Now()

func (l *lastTime) note() { l.sinceStart.Store(int64(time.Since(processStart))) }

func (l *lastTime) millisAgo() int64 {
	return (time.Since(processStart) - time.Duration(l.sinceStart.Load())).Milliseconds()
}

// while wraps tolerates, and notes the time whenever it says yes.
func (l *lastTime) while(tolerates func() bool) func() bool {
	return func() bool {
		yes := tolerates()
		if yes {
			l.note()
		}
		return yes
	}
}
