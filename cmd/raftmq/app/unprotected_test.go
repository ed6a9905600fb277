package app

import (
	"io"
	"strings"
	"testing"

	"raftmq/cmd/raftmq/config"
	"raftmq/transport/api"
	"raftmq/transport/survey"
)

// TestUnprotectedNodeSaysSo: at its start and in cluster status, if other machines reach it without credentials.
func TestUnprotectedNodeSaysSo(t *testing.T) {
	for _, test := range []struct {
		address, mode string
		says          bool
	}{
		{"127.0.0.1:9876", "disabled", false},
		{"[::1]:9876", "disabled", false},
		{"0.0.0.0:9876", "disabled", true},
		{"10.0.0.1:9876", "permissive", true},
		{"0.0.0.0:9876", "enforcing", false},
	} {
		c := &config.Node{ClientAddress: test.address, AccessControl: test.mode}
		var log strings.Builder
		announce(c, newLogger(c.LogLevel, c.LogFormat, &log), io.Discard)
		answered := &survey.Status{NodeStatus: api.NodeStatus{Unprotected: c.Unprotected()}}
		status := survey.UnprotectedText([]survey.Node{{Status: answered}})
		for _, text := range []string{log.String(), status} {
			if strings.Contains(text, "there is no access control") != test.says {
				t.Errorf("%+v: %q", test, text)
			}
		}
	}
}

func TestEveryOpenPortCountsAsUnprotected(t *testing.T) {
	const open = "10.0.0.1:1"
	for i, test := range []struct {
		config config.Node
		want   string
	}{
		{config.Node{StandbyAddress: "auto", VipChannelAddress: "off", RaftAddress: "127.0.0.1:1"}, ""},
		{config.Node{StandbyAddress: open}, open},
		{config.Node{VipChannelAddress: open}, open},
		{config.Node{GossipAddress: open}, open},
		{config.Node{RaftAddress: open, AccessControl: "enforcing", PeerTLSMode: "permissive"}, open},
		{config.Node{RaftAddress: open, GossipAddress: open, PeerTLSMode: "enforcing"}, ""},
	} {
		test.config.ClientAddress = "127.0.0.1:9876"
		if got := test.config.Unprotected(); got != test.want {
			t.Errorf("case %d: %q, expected %q", i, got, test.want)
		}
	}
}
