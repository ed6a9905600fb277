package grpc

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/pop/inflight"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"golang.org/x/sync/errgroup"
)

// liteSync is a change of a client's set of lite topics, as the leader gets it.
type liteSync struct {
	Group  string             `json:"group"`
	Topic  string             `json:"topic"`
	Client clientKey          `json:"client"`
	Action command.LiteAction `json:"action"`
	Names  []string           `json:"names,omitempty"`
	Start  lite.Start         `json:"start,omitzero"`
	// Regains means that the complete set may be the client's only way to ask again for a name that was taken from it.
	// Node.js keeps such a name in its set, and sends no addition for a name of its set.
	Regains bool `json:"regains,omitempty"`
}

func (k clientKey) liteMember(group, topic string) lite.Member {
	return lite.Member{
		Subscription: inflight.Subscription{Topic: topic, Group: group},
		LiteMember:   command.LiteMember{User: k.User, Client: k.ID},
	}
}

func (c *call) syncLite(
	ctx context.Context, request *pb.SyncLiteSubscriptionRequest,
) (*pb.SyncLiteSubscriptionResponse, error) {
	change, err := c.liteSyncOf(request)
	if err != nil {
		return nil, err
	}
	if c.server.several() {
		return nil, c.syncShares(ctx, change)
	}
	return nil, c.syncIn(ctx, c.server.own(), change)
}

// liteSyncOf checks a request and the caller's permissions.
func (c *call) liteSyncOf(request *pb.SyncLiteSubscriptionRequest) (*liteSync, error) {
	group, topic, err := c.consumes(request.Group, request.Topic)
	if err != nil {
		return nil, err
	}
	user, _ := c.access.User()
	change := &liteSync{Group: group, Topic: topic, Client: clientKey{user, c.session.clientID}}
	change.Names = request.LiteTopicSet
	switch request.Action {
	case pb.LiteSubscriptionAction_PARTIAL_ADD:
		change.Action = command.LiteAdd
		change.Names = addedNames(c.session.sdk, change.Names)
		change.Start, err = startOf(request.OffsetOption)
	case pb.LiteSubscriptionAction_PARTIAL_REMOVE:
		change.Action = command.LiteRemove
	case pb.LiteSubscriptionAction_COMPLETE_ADD:
		change.Regains = isNodeJS(c.session.sdk)
		change.Action = command.LiteReplace
	case pb.LiteSubscriptionAction_COMPLETE_REMOVE:
		change.Action = command.LiteReplace
		change.Names = nil
	default:
		err = fail(pb.Code_BAD_REQUEST, "the action %s is unknown", request.Action)
	}
	return change, err
}

// isNodeJS reports whether a language header is that of Node.js, whose version 1.0.8 calls itself HTTP.
func isNodeJS(sdk string) bool { return sdk == "HTTP" || sdk == pb.Language_NODE_JS.String() }

// addedNames returns the names of an addition. Python's SDK adds one name at a time, but its version 5.1.2 sends each
// character as an element of the list.
func addedNames(sdk string, listed []string) []string {
	isWord := func(name string) bool { return len(name) != 1 }
	if sdk != pb.Language_PYTHON.String() || len(listed) < 2 || slices.ContainsFunc(listed, isWord) {
		return listed
	}
	return []string{strings.Join(listed, "")}
}

func startOf(option *pb.OffsetOption) (lite.Start, error) {
	switch o := option.GetOffsetType().(type) {
	case *pb.OffsetOption_Offset:
		return lite.Start{From: lite.FromOffset, Value: o.Offset}, nil
	case *pb.OffsetOption_TailN:
		return lite.Start{From: lite.FromEarlier, Value: o.TailN}, nil
	case *pb.OffsetOption_Timestamp:
		return lite.Start{From: lite.FromTime, Value: o.Timestamp}, nil
	}
	switch option.GetPolicy() {
	case pb.OffsetOption_LAST:
		return lite.Start{}, nil
	case pb.OffsetOption_MIN:
		return lite.Start{From: lite.FromFirst}, nil
	case pb.OffsetOption_MAX:
		return lite.Start{From: lite.FromEnd}, nil
	}
	return lite.Start{}, fail(pb.Code_BAD_REQUEST, "the offset policy %s is unknown", option.GetPolicy())
}

// hasLiteTopic reports whether sends to a name go to a broker group. While no share is open, every share counts.
func hasLiteTopic(shares []share, brokerGroup, name string) bool {
	open := slices.DeleteFunc(slices.Clone(shares), func(s share) bool { return s.Write == 0 })
	if len(open) == 0 {
		return true
	}
	placed, _ := place(open, name, 0)
	return placed == brokerGroup
}

// syncShares gives a change to every share, because any share may have earlier messages of a name. An addition needs
// only the shares of its names (Groups-Fail-Alone). A change that may remove names needs all (Subscribed-Or-Nothing).
func (c *call) syncShares(ctx context.Context, change *liteSync) error {
	shares, err := c.shares(ctx, change.Topic)
	if err != nil {
		return err
	}
	var needed errgroup.Group
	var others []string
	for _, one := range shares {
		isHere := func(name string) bool { return hasLiteTopic(shares, one.BrokerGroup, name) }
		if change.Action == command.LiteAdd && !slices.ContainsFunc(change.Names, isHere) {
			others = append(others, one.BrokerGroup)
			continue
		}
		needed.Go(func() error { return c.syncIn(ctx, one.BrokerGroup, change) })
	}
	if err := needed.Wait(); err != nil {
		return err
	}
	if from := change.Start.From; from == lite.FromOffset || from == lite.FromEarlier {
		change.Start = lite.Start{} // Each share numbers the messages of a name by itself.
	}
	// These calls end with the client's call, so that they are not repeated after its next change.
	gather(ctx, c.server, others, false, func(_ context.Context, brokerGroup string) (*nothing, error) {
		return nil, c.syncIn(ctx, brokerGroup, change)
	})
	return nil
}

var changeLiteSet = operation[liteSync, nothing]{
	name: "SyncLite",
	run: func(s *Server, ctx context.Context, _ netip.AddrPort, change *liteSync) (*nothing, error) {
		if err := s.removeFormerSet(ctx, change); err != nil {
			return nil, err
		}
		return &nothing{}, s.messaging.Pop.SubscribeLite(ctx, lite.Change{
			Member: change.Client.liteMember(change.Group, change.Topic),
			Action: change.Action,
			Names:  change.Names,
			Start:  change.Start,
			StaysEvicted: func(name string) bool { // Only the name's own share is certain to get each addition.
				return !change.Regains && hasLiteTopic(s.shares(change.Topic), s.own(), name)
			},
		})
	},
}

// removeFormerSet removes the set that a client had before it got or lost its user, because access control was turned
// on or off. In an exclusive group, that set would evict the client from its own names.
func (s *Server) removeFormerSet(ctx context.Context, change *liteSync) error {
	if change.Action != command.LiteReplace {
		return nil
	}
	m := change.Client.liteMember(change.Group, change.Topic)
	for _, name := range change.Names {
		if s.cfg.Tables.LiteSets.Has(m, []byte(name)) {
			continue
		}
		for _, other := range s.cfg.Tables.LiteSets.Subscribers(m.Subscription, []byte(name)) {
			if other.Client == m.Client && (other.User == "") != (m.User == "") {
				return s.removeLiteSet(ctx, clientKey{other.User, other.Client}, change.Group)
			}
		}
	}
	return nil
}

// removeLiteSet removes the set of a client that is shutting down. The end of a connection removes no set, because the
// client may continue at another node, and would repeat its set only after 30 s.
func (s *Server) removeLiteSet(ctx context.Context, client clientKey, group string) error {
	m := client.liteMember(group, s.liteParent(group))
	if s.cfg.Tables.LiteSets.Size(m) == 0 {
		return nil
	}
	return s.messaging.Pop.SubscribeLite(ctx, lite.Change{Member: m, Action: command.LiteReplace})
}
