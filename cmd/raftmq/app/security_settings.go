package app

import (
	"net"

	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/auth"
	"raftmq/transport/keys"
)

const (
	tlsModeDefault = "enforcing with security-dir, otherwise disabled"
	needsFolder    = "needs --security-dir, the folder with this node's certificate"
	onePortOnly    = "TLS would be on some ports only; allowed: permissive, which accepts connections without TLS " +
		"too, " +
		"or enforcing"
)

var securitySettings = settings{
	{
		Name:     "security-dir",
		Replaces: []string{"tls.server.certPath", "tls.server.keyPath", "tls.server.trustCertPath", "tls.config.file"},
		Kind:     setting.Text("folder", "a node's folder that \"raftmq security init\" has made", folder),
		Help: "Folder with this node's certificate and the cluster's keys. It turns on TLS on all ports and encrypts " +
			"gossip. Changed files are used without a restart",
	},
	{
		Name:        "tls-mode",
		Replaces:    []string{"tls.server.mode"},
		Kind:        setting.Word(keys.Disabled, keys.Permissive, keys.Enforcing),
		DefaultText: tlsModeDefault,
		Help: "TLS for clients and on the HTTP port: enforcing closes connections without TLS, permissive accepts " +
			"them too",
		Check: func(c *config.Node) *conflict { return tlsConflict(c, c.TLSMode) },
	},
	{
		Name:        "peer-tls-mode",
		Kind:        setting.Word(keys.Disabled, keys.Permissive, keys.Enforcing),
		DefaultText: tlsModeDefault,
		Help: "TLS between nodes on the Raft port, and encryption of gossip: permissive accepts nodes without them " +
			"too, until all nodes have a security folder",
		Check: func(c *config.Node) *conflict { return tlsConflict(c, c.PeerTLSMode) },
	},
	{
		Name:     "tls-client-auth",
		Replaces: []string{"tls.server.need.client.auth", "tls.server.authClient"},
		Kind:     setting.Word(keys.ClientAuthNone, keys.ClientAuthOptional, keys.ClientAuthRequire),
		Default:  keys.ClientAuthNone,
		Help: "Whether TLS clients need a certificate from a certificate authority (CA) in the security folder; " +
			"optional refuses only invalid certificates. Go clients cannot present a certificate",
		Check: func(c *config.Node) *conflict {
			if c.SecurityDir != "" || c.TLSClientAuth == keys.ClientAuthNone {
				return nil
			}
			return &conflict{Reason: needsFolder}
		},
	},
	{
		Name:        "access-control",
		Replaces:    []string{"aclEnable", "authenticationEnabled", "authorizationEnabled"},
		Kind:        setting.Word(string(auth.Disabled), string(auth.Permissive), string(auth.Enforcing)),
		DefaultText: tlsModeDefault,
		Help: "Which client requests are served. enforcing serves only requests signed by a user with the required " +
			"permission. permissive serves all requests, and logs and counts those that enforcing would refuse. " +
			"Manage users and permissions with raftmq user and raftmq acl",
		Check: accessConflict,
	},
}

func accessConflict(c *config.Node) *conflict {
	if c.SecurityDir == "" && c.AccessControl != string(auth.Disabled) {
		return &conflict{Reason: "needs --security-dir, the folder with the cluster's key and the first administrator"}
	}
	return nil
}

func tlsConflict(c *config.Node, mode string) *conflict {
	switch {
	case c.SecurityDir == "" && mode != keys.Disabled:
		return &conflict{Reason: needsFolder}
	case c.SecurityDir != "" && mode == keys.Disabled:
		return &conflict{With: "security-dir", Reason: onePortOnly}
	}
	return nil
}

// completeSecurity turns everything on where there is a folder.
func completeSecurity(c *config.Node) {
	for _, mode := range []*string{&c.TLSMode, &c.PeerTLSMode, &c.AccessControl} {
		switch {
		case *mode != "":
		case c.SecurityDir != "":
			*mode = keys.Enforcing
		default:
			*mode = keys.Disabled
		}
	}
}

// readSecurity reads the security folder, and refuses one that is incomplete or another node's.
func readSecurity(l *setting.Loader[config.Node], c *config.Node) (*keys.Folder, error) {
	if c.SecurityDir == "" || l.Refused("security-dir") {
		return nil, nil
	}
	f, err := keys.Read(c.SecurityDir)
	if err != nil {
		return nil, l.Refuse("security-dir", c, err.Error())
	}
	var hosts []string
	for _, address := range []string{c.ClientAdvertise, c.RaftAdvertise} {
		if host, _, err := net.SplitHostPort(address); err == nil {
			hosts = append(hosts, host)
		}
	}
	if err := f.BindToNode(c.NodeID, hosts...); err != nil {
		return nil, l.Refuse("security-dir", c, err.Error())
	}
	return f, nil
}
