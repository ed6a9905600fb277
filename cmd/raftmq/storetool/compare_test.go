package storetool

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/cli/clitest"

	"github.com/spf13/cobra"
)

func TestCompareNamesWhyABrokerDoesNotAnswer(t *testing.T) {
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed.Close()
	page := httptest.NewServer(http.NotFoundHandler())
	defer page.Close()
	for addr, want := range map[string]string{
		closed.Addr().String():        "connection refused",
		page.Listener.Addr().String(): "this port speaks HTTP",
	} {
		if _, err := dialBroker(t.Context(), addr, time.Minute); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestFolderIsNamedInRefusals(t *testing.T) {
	for args, want := range map[string]string{
		"dump":     "raftmq store dump needs DIR",
		"stat a b": `raftmq store stat takes DIR, and got "a b"; see raftmq store stat --help`,
	} {
		root := cli.AsRoot(&cobra.Command{Use: "raftmq"}, NewCommand())
		_, _, err := clitest.Run(t, root, "", strings.Fields("store "+args)...)
		if err == nil || !strings.Contains(err.Error(), want) || ExitStatus(err) != statusUnreadable {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}
