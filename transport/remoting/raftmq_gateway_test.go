package remoting

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"
)

// Gateways and nodes of different releases exchange these bodies.
func TestGatewayBodiesKeepTheirForm(t *testing.T) {
	const (
		view = `{"clusterId":"c","home":"a","nodes":{"b":["n:1"]},"brokerGroup":"b","generation":1,"term":2,` +
			`"leader":"n:1","leads":true}`
		hello = `{"clusterId":"c","brokerGroup":"b","session":"s","address":"127.0.0.1:9880","clientPort":3,` +
			`"unansweredFrom":4}`
		welcome = `{"term":2,"clientPort":3}`
		withEnd = `{"term":2,"clientPort":3,"logEnd":5}`
	)
	for want, body := range map[string]any{
		view:    GatewayView{"c", "a", map[string][]string{"b": {"n:1"}}, "b", 1, 2, "n:1", true, false},
		hello:   GatewayHello{"c", "b", "s", netip.MustParseAddrPort("127.0.0.1:9880"), 3, 4, 0},
		welcome: GatewayWelcome{2, 3, nil},
		withEnd: GatewayWelcome{2, 3, new(int64(5))},

		strings.Replace(view, "true", `true,"pipelining":true`, 1): GatewayView{
			"c", "a", map[string][]string{"b": {"n:1"}}, "b", 1, 2, "n:1", true, true,
		},
		strings.Replace(hello, ":4", `:4,"term":2`, 1): GatewayHello{
			"c", "b", "s", netip.MustParseAddrPort("127.0.0.1:9880"), 3, 4, 2,
		},
	} {
		if got, err := json.Marshal(body); err != nil || string(got) != want {
			t.Errorf("%s, %v; want %s", got, err, want)
		}
	}
}
