package gateway

import (
	"net/netip"
	"testing"

	"raftmq/transport/remoting"
)

func TestTheListOfSystemTopicsNamesTheGatewayAsItsBroker(t *testing.T) {
	onSite(t, withIndex, func(t *testing.T, s *site) {
		list := remoting.TopicList{BrokerAddr: s.a.address, TopicList: []string{testHome}}
		resp := &remoting.Command{Body: list.Encode()}
		host := netip.MustParseAddrPort(s.brokerAddress()).Addr()
		changed := s.gateway.cluster.nameGateway(remoting.RequestGetSystemTopicListFromNameServer, resp, host)
		list.BrokerAddr = s.brokerAddress()
		if want := list.Encode(); !changed || string(resp.Body) != string(want) {
			t.Errorf("the list is %s, want %s; changed: %t", resp.Body, want, changed)
		}
	})
}
