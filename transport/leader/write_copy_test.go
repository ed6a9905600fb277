package leader

import (
	"net/netip"
	"strings"
	"testing"

	"raftmq/transport/remoting"
)

// TestWriteCopy: a copy owns its bytes, keeps nothing of its former use, and allocates nothing once it has grown.
func TestWriteCopy(t *testing.T) {
	var c writeCopy
	from := netip.MustParseAddrPort("10.2.3.4:5000")
	for _, fields := range []int{3, 9, 0, 1} {
		body := strings.Repeat("b", 100*fields)
		cmd := &remoting.Command{Code: remoting.RequestSendMessageV2, Flag: remoting.FlagOneWay, Body: []byte(body)}
		for i := range fields {
			cmd.Set(string(rune('a'+i)), body)
		}
		var request *remoting.Command
		if allocs := testing.AllocsPerRun(3, func() {
			c.bytes = cmd.CloneInto(&c.cmd, c.bytes)
			request = c.forward(from, 7)
		}); allocs != 0 {
			t.Errorf("%d fields: %v allocations", fields, allocs)
		}
		clear(cmd.Body)
		clear(cmd.Get("a"))
		if string(request.Body) != body || request.GetString("a") != body || len(request.Ext) != fields+3 ||
			request.IsOneWay() || !Forwarded(request) || Forwarded(&c.cmd) ||
			request.GetString(remoting.TermField) != "7" ||
			request.GetString(remoting.BornHostField) != from.String() {
			t.Errorf("%d fields: %+v", fields, request)
		}
	}
}
