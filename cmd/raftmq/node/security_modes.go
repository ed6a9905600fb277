package node

import (
	"encoding/json"
	"sync/atomic"
	"time"

	"raftmq/membership"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/auth"
	"raftmq/transport/keys"
	"raftmq/transport/remoting"
)

func (c *Config) securitySettings() remoting.SecurityModes {
	return remoting.SecurityModes{PeerTLS: c.PeerTLSMode, TLS: c.TLSMode, AccessControl: c.AccessControl}
}

// securityModes are the modes that count now: those of the security folder, or else the settings.
func (c *Config) securityModes() remoting.SecurityModes {
	switch {
	case c.secure != nil:
		return *c.secure.modes.Load()
	case c.Security != nil:
		return keys.Over(c.securitySettings(), c.Security.Modes)
	}
	return c.securitySettings()
}

// tolerated says when the node has last served something that enforcing would refuse, or began to look for it.
type tolerated struct{ plainClient, plainHTTP, passed, tokenless lastTime }

type lastTime struct{ sinceStart atomic.Int64 }

var processStart = time.Now()

func (l *lastTime) note() { l.sinceStart.Store(int64(time.Since(processStart))) }

func (l *lastTime) millisAgo() int64 {
	return (time.Since(processStart) - time.Duration(l.sinceStart.Load())).Milliseconds()
}

// while returns tolerates, which notes the time whenever it says yes.
func (l *lastTime) while(tolerates func() bool) func() bool {
	return func() bool {
		yes := tolerates()
		if yes {
			l.note()
		}
		return yes
	}
}

func (s *secure) plainClients() bool { return s.modes.Load().TLS != TLSEnforcing }
func (s *secure) plainPeers() bool   { return s.modes.Load().PeerTLS != TLSEnforcing }
func (s *secure) anyUser() bool      { return s.modes.Load().AccessControl != string(auth.Enforcing) }

// setModes is called with s.mu held, or before s is used.
func (s *secure) setModes(modes remoting.SecurityModes) {
	if before := s.modes.Swap(&modes); before != nil && before.AccessControl != modes.AccessControl {
		s.tolerated.passed.note() // disabled does not look at requests
		if users := s.users.Load(); users != nil {
			users.SetMode(auth.Mode(modes.AccessControl))
		}
	}
}

// setUsers makes a node's access control follow the folder.
func (s *secure) setUsers(users *auth.Access) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users.Store(users)
	users.SetMode(auth.Mode(s.modes.Load().AccessControl))
	s.tolerated.passed.note()
}

// proveTimeout bounds the look at a new node's certificate.
const proveTimeout = 2 * time.Second

// proves returns why a node that gossip names has not shown its certificate, where nodes need one.
func (n *node) proves(m membership.Member) error {
	if n.cfg.secure == nil || n.cfg.secure.plainPeers() {
		return nil
	}
	return n.stream.Prove(m.RaftAddr, m.NodeID, proveTimeout)
}

// serveSecurity answers RequestSecurityState and RequestSecurityChange.
func (n *node) serveSecurity(r transport.Responder, cmd *remoting.Command) {
	s := n.cfg.secure
	if s == nil {
		r.ReplyError(remoting.ResponseSystemError, "it has no security folder: restart it with --security-dir")
		return
	}
	if cmd.Code == remoting.RequestSecurityChange {
		var change remoting.SecurityChange
		err := json.Unmarshal(cmd.Body, &change)
		if err == nil {
			err = s.Change(change, s.settings)
		}
		if err != nil {
			r.ReplyError(remoting.ResponseSystemError, err.Error())
			return
		}
	}
	answer.JSON(r, remoting.SecurityState{
		NodeID:              n.cfg.NodeID,
		Keys:                s.Folder().Keys(),
		Modes:               *s.modes.Load(),
		ToReseal:            len(n.access.ToReseal()),
		NoPlainClientMillis: s.tolerated.plainClient.millisAgo(),
		NoPlainHTTPMillis:   s.tolerated.plainHTTP.millisAgo(),
		NoPassedMillis:      s.tolerated.passed.millisAgo(),
		NoTokenlessMillis:   s.tolerated.tokenless.millisAgo(),
	})
}
