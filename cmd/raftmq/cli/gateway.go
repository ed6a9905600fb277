package cli

import (
	"context"
	"fmt"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
	"raftmq/transport/survey"
)

// gatewayRoutes returns the addresses that routes name if the name server is a gateway, and otherwise nil.
func gatewayRoutes(ctx context.Context, nameServers []string) (addresses []string) {
	ctx, cancel := client.WithPatience(ctx, diagnosisTime)
	defer cancel()
	cluster := client.NewCluster(nameServers)
	defer cluster.Close()
	query := &remoting.Command{Code: remoting.RequestGetRouteInfoByTopic}
	query.Set("topic", record.SelfTestTopic)
	query.Set(remoting.OwnToolField, "true")
	resp, err := cluster.InvokeAny(ctx, query)
	if err != nil || resp.Get(remoting.GatewayField) == nil {
		return nil
	}
	var route remoting.TopicRouteData
	if err := route.Decode(resp.Body); err != nil {
		return nil
	}
	for _, b := range route.BrokerDatas {
		if address, ok := route.Leader(b.BrokerName); ok {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// gatewayUnreachable says what to do if no address in a gateway's routes responds, or returns "". A single closed port
// only means that its broker group is down.
func gatewayUnreachable(ctx context.Context, addresses []string) string {
	ports := survey.Ask(ctx, addresses, diagnosisTime, false)
	if slices.ContainsFunc(ports, func(port survey.Node) bool { return !Unreached(port.Cause) }) {
		return ""
	}
	return fmt.Sprintf("the gateway's routes name %s, which does not respond from here (%s): publish that port too, "+
		"and give the gateway its published name server address as --advertise", ports[0].Address, ports[0].Error)
}
