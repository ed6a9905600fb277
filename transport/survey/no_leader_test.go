package survey

import (
	"strings"
	"testing"

	"raftmq/transport/api"
	"raftmq/transport/client"
)

func TestAClosedConnectionSuggestsTLS(t *testing.T) {
	text := NoLeaderText([]Node{{Address: "a:1", Cause: client.ErrConnClosed}})
	if !strings.Contains(text, "--tls-ca") || strings.Contains(text, "no leader") {
		t.Errorf("the first line is %q", text)
	}
}

func TestRecoveryIsNotSuggestedDuringABootstrap(t *testing.T) {
	voters := []api.PeerStatus{{NodeID: "n1", Suffrage: "voter"}, {NodeID: "n2", Suffrage: "voter"}}
	for entries, suggested := range map[uint64]bool{1: false, 100: true} {
		status := &Status{api.NodeStatus{NodeID: "n1", Peers: voters, LastRaftIndex: entries}}
		text := NoLeaderText([]Node{{Status: status}})
		if strings.Contains(text, "cluster recover") != suggested {
			t.Errorf("with %d entries: %q", entries, text)
		}
	}
}
