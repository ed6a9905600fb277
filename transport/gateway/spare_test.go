package gateway

import (
	"context"
	"net"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"
)

// distantConn takes a round trip for each write.
type distantConn struct{ net.Conn }

const roundTrip = 1100 * time.Millisecond

func (c distantConn) Write(b []byte) (int, error) {
	time.Sleep(roundTrip)
	return c.Conn.Write(b)
}

func TestSecondTryReachesADistantLeaderInTime(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		dial := func(_ context.Context, _, address string) (net.Conn, error) {
			time.Sleep(roundTrip)
			conn, err := testkit.Dial(address)
			return distantConn{conn}, err
		}
		s.gateway = startGateway(t, Config{NameServers: []string{s.a.address}, Dial: dial})
		time.Sleep(3 * roundTrip)
		for _, code := range []int32{noResponse, remoting.ResponseSuccess, remoting.ResponseSuccess} {
			c := dialClient(t, s.brokerAddress())
			c.want(maxOffsetRequest(), code)
			must(c.Close())
		}
	})
}
