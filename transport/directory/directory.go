// Package directory keeps the broker groups of a cluster informed of each other. The leader of each group asks the
// leader of every other one for the parts of its listing that differ from the copy, and proposes them to its own log.
// There are no revisions and no tombstones, so a copy corrects itself after any loss or restore. DESIGN.md has the
// reasons.
package directory

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/quota"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"

	"github.com/hashicorp/go-hclog"
)

// Config of New. All fields are required.
type Config struct {
	// Own names this node's broker group, and Home the cluster's home group, which may be the same.
	Own, Home string
	Tables    *metadata.Tables
	Commit    command.Commit
	Quotas    *quota.Service
	// Leaders reaches the leader of each group.
	Leaders *leader.BrokerGroups
	// Head returns what the node's settings add to the group's listing.
	Head   func() command.ListingHead
	Logger hclog.Logger
	// Closed, unless it is nil, says why no further broker group may join.
	Closed error
	// HasBucket says that this node runs with --bucket.
	HasBucket bool
}

// Exchange is one node's part in it. Its methods may be called from any goroutine.
type Exchange struct {
	cfg     Config
	router  *leader.Router // to this group's leader
	own     ownListing
	readers readers
	heard   hearings
	ages    sync.Map      // for each group whose last answer has failed, the time of the first such failure
	joining sync.Mutex    // one group joins at a time
	list    chan struct{} // is signalled when the tables have changed
}

// New returns an Exchange.
func New(cfg Config) *Exchange {
	e := &Exchange{cfg: cfg, router: cfg.Leaders.Router(cfg.Own), list: make(chan struct{}, 1)}
	e.readers.changed, e.readers.of = make(chan struct{}), map[string]reader{}
	e.heard.at = map[string]time.Time{}
	return e
}

// Register answers the other groups' requests on a server.
func (e *Exchange) Register(s *transport.Server) {
	serve(e, s, remoting.RequestListing, e.listing)
	serve(e, s, remoting.RequestJoinCluster, e.admit)
	serve(e, s, remoting.RequestQuotaReport, e.quotaReport)
}

// TablesChanged must be called after each change of the tables. It is quick.
func (e *Exchange) TablesChanged() {
	if len(e.cfg.Tables.Directory().List) == 0 {
		return
	}
	e.readers.versionIs(e.cfg.Tables.ListingVersion())
	select {
	case e.list <- struct{}{}:
	default:
	}
}

// Refusal is an answer that repeating the request does not change.
type Refusal struct{ Reason string }

func (r Refusal) Error() string { return r.Reason }

// serve registers a request with a JSON body that only the leader answers. The asking node finds that leader itself.
func serve[Q, A any](e *Exchange, s *transport.Server, code int32, f func(context.Context, Q) (A, error)) {
	s.Handle(code, func(r transport.Responder, cmd *remoting.Command) {
		var request Q
		if err := json.Unmarshal(cmd.Body, &request); err != nil {
			answer.BadRequest(r, err)
			return
		}
		if !e.router.Leads() || !e.router.Go(func() {
			ctx, cancel := context.WithCancel(r.Conn.Context())
			defer cancel()
			defer context.AfterFunc(e.router.Context(), cancel)()
			result, err := f(ctx, request)
			switch _, final := errors.AsType[Refusal](err); {
			case final:
				r.ReplyError(remoting.ResponseNoPermission, err.Error())
			case err != nil:
				r.ReplyError(remoting.ResponseServiceNotAvailable, err.Error())
			default:
				answer.JSON(r, result)
			}
		}) {
			e.router.Refuse(r)
		}
	})
}

// ask sends a request to another group's leader, once. It gives up when that group has another leader.
func ask[Q, A any](ctx context.Context, e *Exchange, brokerGroup string, code int32, request Q, result *A) error {
	op := &api.Operation[Q, A]{Code: code} // Package api does not declare it, because its bodies are private.
	err := client.Call(ctx, e.cfg.Leaders.Router(brokerGroup).Once, op, request, result)
	if refused, ok := errors.AsType[*client.Refusal](err); ok {
		switch refused.Code {
		case remoting.ResponseNoPermission:
			return Refusal{refused.Remark}
		case remoting.ResponseRequestCodeNotSupported:
			return errLevel(brokerGroup)
		}
	}
	return err
}
