package config

import "testing"

func TestLocalConsoleURL(t *testing.T) {
	for _, c := range []struct{ listen, advertise, securityDir, want string }{
		{"0.0.0.0:9879", "10.0.0.1:80", "", "http://localhost:9879/ui/"},
		{":9879", "n1:9879", "", "http://localhost:9879/ui/"},
		{"127.0.0.2:9879", "n1:9879", "", "http://127.0.0.2:9879/ui/"},
		{"10.0.0.1:9879", "10.0.0.1:9879", "", ""},
		{"0.0.0.0:9879", "127.0.0.1:9879", "", ""},
		{"0.0.0.0:9879", "10.0.0.1:9879", "security", ""},
	} {
		n := Node{Console: true, HTTPAddress: c.listen, HTTPAdvertise: c.advertise, SecurityDir: c.securityDir}
		if got := n.LocalConsoleURL(); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
