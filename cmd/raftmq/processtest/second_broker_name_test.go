package processtest

import (
	"fmt"
	"strings"
	"testing"
)

// TestSecondBrokerNameEnds: nodes that join a cluster under another broker name end with advice and form no cluster,
// also if they know each other first or have a node id of the first group. The first cluster keeps serving.
func TestSecondBrokerNameEnds(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	first := startServer(t, serverArgs(t.TempDir(), port, "--bootstrap-expect=1")...)
	first.ready(port)

	ports := []int{freePorts(t, 3), freePorts(t, 3)}
	join := fmt.Sprintf("--join=127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", ports[0]+2, ports[1]+2, port+2)
	var second []*server
	for i, id := range []string{"b1", "n1"} {
		second = append(second, startServer(t, serverArgs(t.TempDir(), ports[i], "--node-id", id,
			"--broker-name=orders-b", "--bootstrap-expect=2", join)...))
	}
	for _, s := range second {
		status, log := s.exit(), s.stderr.String()
		if status == 0 || strings.Contains(log, "bootstrap here") {
			t.Errorf("exit status %d:\n%s", status, log)
		}
		for _, want := range []string{"broker name raftmq-a", "another --cluster-name", "name server list"} {
			if !strings.Contains(lastLine(log), want) {
				t.Errorf("the last line lacks %q:\n%s", want, log)
			}
		}
	}
	first.ready(port)
}
