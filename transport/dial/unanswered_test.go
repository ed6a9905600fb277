package dial

import (
	"context"
	"io"
	"net"
	"slices"
	"testing"

	"raftmq/scripts/testkit"
)

// The system of a frozen process still accepts connections.
func TestAddressThatOnlyAcceptsGoesLast(t *testing.T) {
	var reached []string
	d := Dialer{
		Lookup: func(context.Context, string) ([]string, error) { return []string{"a", "b", "c"}, nil },
		Connect: func(_ context.Context, _, address string) (net.Conn, error) {
			reached = append(reached, address)
			near, far := net.Pipe()
			go func() {
				defer far.Close()
				if address == "c:1" {
					_, _ = io.WriteString(far, "response")
				}
			}()
			return near, nil
		},
	}
	testkit.Bubble(t, func(t *testing.T) {
		for range 4 {
			conn, err := d.DialContext(t.Context(), "tcp", "nodes.test:1")
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.ReadAll(conn)
			_ = conn.Close()
		}
	})
	if want := []string{"a:1", "b:1", "c:1", "c:1"}; !slices.Equal(reached, want) {
		t.Errorf("reached %v, want %v", reached, want)
	}
}
