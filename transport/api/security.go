package api

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// GetSecurity returns the state of a node's security folder.
var GetSecurity = declare(Operation[Empty, SecurityState]{
	Code:            9070,
	Name:            "SECURITY_STATE",
	ServedBy:        AskedNode,
	For:             Administrators,
	WhileCatchingUp: true,
	Fresh:           true,
	AlwaysChecked:   true,
	CheckedAgain:    true,
})

// ChangeSecurity changes keys or modes in a node's security folder. It may be repeated.
var ChangeSecurity = declare(Operation[SecurityChange, SecurityState]{
	Code:          9071,
	Name:          "SECURITY_CHANGE",
	ServedBy:      AskedNode,
	For:           Administrators,
	AlwaysChecked: true,
	CheckedAgain:  true,
	Changes:       true,
	Audit: func(c SecurityChange) string { // The body has keys.
		text := c.String()
		return text[:min(len(text), MaxAudited)]
	},
})

// Kinds of keys.
const (
	GossipKey  = "gossip"
	ClusterKey = "cluster"
)

// KeyID names a key without revealing it.
func KeyID(key []byte) string {
	sum := sha256.Sum256(append([]byte("raftmq key id "), key...))
	return hex.EncodeToString(sum[:4])
}

// SecurityModes are the settings that can change while a node runs. In a change, "" keeps one.
type SecurityModes struct {
	PeerTLS       string `json:"peerTlsMode,omitempty" yaml:"peer-tls-mode,omitempty"`
	TLS           string `json:"tlsMode,omitempty" yaml:"tls-mode,omitempty"`
	AccessControl string `json:"accessControl,omitempty" yaml:"access-control,omitempty"`
}

// String lists the modes that are set.
func (m SecurityModes) String() string {
	var set []string
	for _, mode := range [][2]string{{"peer-tls-mode", m.PeerTLS}, {"tls-mode", m.TLS},
		{"access-control", m.AccessControl}} {
		if mode[1] != "" {
			set = append(set, mode[0]+"="+mode[1])
		}
	}
	return strings.Join(set, " ")
}

// NewKey is a key that a node is to accept.
type NewKey struct {
	Kind string `json:"kind"`
	Key  []byte `json:"key"`
}

// SecurityChange changes keys, which Use and Remove name by KeyID, or modes.
type SecurityChange struct {
	Add    []NewKey      `json:"add,omitempty"`
	Use    []string      `json:"use,omitempty"`
	Remove []string      `json:"remove,omitempty"`
	Modes  SecurityModes `json:"modes"`
}

// String describes the change without its keys.
func (c SecurityChange) String() string {
	var b strings.Builder
	for _, k := range c.Add {
		b.WriteString("add-key=" + KeyID(k.Key) + " ")
	}
	for _, id := range c.Use {
		b.WriteString("use-key=" + id + " ")
	}
	for _, id := range c.Remove {
		b.WriteString("remove-key=" + id + " ")
	}
	return strings.TrimSpace(b.String() + c.Modes.String())
}

// KeyState is a key that a node accepts.
type KeyState struct {
	Kind  string `json:"kind"`
	ID    string `json:"id"`
	InUse bool   `json:"inUse"` // the node encrypts and signs with it
}

// SecurityState is what a node has of its security folder.
type SecurityState struct {
	NodeID string        `json:"nodeId"`
	Keys   []KeyState    `json:"keys"`
	Modes  SecurityModes `json:"modes"`
	// ToReseal is how many users' secrets are sealed with a cluster key that is not in use.
	ToReseal int `json:"toReseal"`
	// For how long the node has served nothing that enforcing would refuse: clients and HTTP requests without TLS,
	// requests without a permission, HTTP pages without a token.
	NoPlainClientMillis int64 `json:"noPlainClientMillis"`
	NoPlainHTTPMillis   int64 `json:"noPlainHttpMillis"`
	NoPassedMillis      int64 `json:"noPassedMillis"`
	NoTokenlessMillis   int64 `json:"noTokenlessMillis"`
}
