package adminclient

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// ConnectionService lists the producers and consumers that are online.
type ConnectionService struct{ client *Client }

// Connections returns the client's ConnectionService.
func (a *Client) Connections() ConnectionService { return ConnectionService{a} }

// Connection is a client's place in a producer or consumer group.
type Connection struct {
	Group    string `json:"group"`
	ClientID string `json:"clientId"`
	Address  string `json:"address"`
	Language string `json:"language"`
	Version  string `json:"version"`
	// LastSeen is a producer's last heartbeat, Unix ms.
	LastSeen int64 `json:"lastSeen,omitempty"`
}

// Producers lists the producers that are connected to any node, by group and client id.
func (svc ConnectionService) Producers(ctx context.Context) ([]Connection, error) {
	brokers, err := svc.client.allCovered(ctx)
	if err != nil {
		return nil, err
	}
	found := []Connection{}
	for _, broker := range brokers {
		resp, err := svc.client.ask(ctx, broker, remoting.RequestGetAllProducerInfo, nil)
		if err != nil {
			return nil, err
		}
		var body struct {
			Data map[string][]struct {
				ClientID, Language, RemoteIP string
				LastUpdateTimestamp          int64
				Version                      int32
			}
		}
		if err := json.Unmarshal(resp.Body, &body); err != nil {
			return nil, fmt.Errorf("producers of %s: %w", broker, err)
		}
		for group, members := range body.Data {
			for _, m := range members {
				found = append(found, Connection{group, m.ClientID, strings.TrimPrefix(m.RemoteIP, "/"), m.Language,
					remoting.VersionName(m.Version), m.LastUpdateTimestamp})
			}
		}
	}
	order := func(x, y Connection) int {
		return cmp.Or(cmp.Compare(x.Group, y.Group), cmp.Compare(x.ClientID, y.ClientID))
	}
	slices.SortFunc(found, order)
	return slices.CompactFunc(found, func(x, y Connection) bool { return order(x, y) == 0 }), nil
}

// Consumers lists the members of a page of the consumer groups that are online. Groups whose members the user may not
// see are left out. next is the After of the next page, "" at the end.
func (svc ConnectionService) Consumers(
	ctx context.Context, req api.ListRequest,
) (found []Connection, next string, err error) {
	limit := req.PageSize()
	req.Online = true
	page, err := svc.client.Groups(ctx, req)
	if err != nil {
		return nil, "", err
	}
	brokers, err := svc.client.allCovered(ctx)
	if err != nil {
		return nil, "", err
	}
	groups := make([]Group, min(len(page.Groups), limit))
	if err := each(groups, func(i int, _ Group) error {
		groups[i].Group = page.Groups[i].Group
		if err := svc.client.members(ctx, brokers, &groups[i]); !answered(err, remoting.ResponseNoPermission) {
			return err
		}
		return nil
	}); err != nil {
		return nil, "", err
	}
	found = []Connection{}
	for _, g := range groups {
		for _, m := range g.Members {
			found = append(found, Connection{g.Group, m.ClientID, m.Address, m.Language, m.Version, 0})
		}
	}
	if len(groups) > 0 && (page.More || len(groups) < len(page.Groups)) {
		next = groups[len(groups)-1].Group
	}
	return found, next, nil
}
