package guard

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"raftmq/fsm/catalog"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/phrase"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/auth"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// changeTimeout bounds a change; mqadmin waits 5 s.
const changeTimeout = 4 * time.Second

// Requests serves the requests that read and change users and permissions: those of mqadmin 4.9 (50 to 54) and of 5.x
// (3001 to 3010), which raftmq user and raftmq acl send too. The leader answers them.
type Requests struct {
	Access     *auth.Access
	Leader     *leader.Router
	Users      *catalog.Users
	BrokerName string
	ClientAddr string
}

// service answers one request.
type service func(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error)

// Register registers the requests at a client port's server.
func (q *Requests) Register(s *transport.Server) {
	for code, serve := range map[int32]service{
		remoting.RequestAuthCreateUser:               changeUser(q.Users.Create),
		remoting.RequestAuthUpdateUser:               changeUser(q.Users.Update),
		remoting.RequestAuthDeleteUser:               q.deleteUser,
		remoting.RequestAuthGetUser:                  q.getUser,
		remoting.RequestAuthListUser:                 q.listUsers,
		remoting.RequestAuthCreateACL:                q.putPermissions,
		remoting.RequestAuthUpdateACL:                q.putPermissions,
		remoting.RequestAuthDeleteACL:                q.deletePermissions,
		remoting.RequestAuthGetACL:                   q.getPermissions,
		remoting.RequestAuthListACL:                  q.listPermissions,
		remoting.RequestUpdateAndCreateACLConfig:     q.putAccount,
		remoting.RequestDeleteACLConfig:              q.deleteAccount,
		remoting.RequestGetBrokerClusterACLInfo:      q.accountsVersion,
		remoting.RequestUpdateGlobalWhiteAddrsConfig: q.noFreeAddresses,
		remoting.RequestGetBrokerClusterACLConfig:    q.accounts,
	} {
		handle := func(r transport.Responder, cmd *remoting.Command) {
			ctx, cancel := context.WithTimeout(q.Leader.Context(), changeTimeout)
			defer cancel()
			defer q.Access.Changing(r.Conn)()
			resp, err := q.serve(ctx, cmd, serve)
			if err != nil {
				answer.Refused(r, refusalOf(err))
				return
			}
			r.Reply(resp)
		}
		atLeader := q.Leader.Only(noLeader, handle)
		s.Handle(code, func(r transport.Responder, cmd *remoting.Command) {
			if readsCopy(cmd) {
				handle(r, cmd)
			} else {
				atLeader(r, cmd)
			}
		})
	}
}

// readsCopy reports whether a request is for a list that may be out of date. Tools send such a request while the home
// group is down.
func readsCopy(cmd *remoting.Command) bool {
	lists := cmd.Code == remoting.RequestAuthListUser || cmd.Code == remoting.RequestAuthListACL
	return lists && cmd.GetString(remoting.UsersCopyField) == "true"
}

func noLeader(r transport.Responder) {
	r.ReplyError(remoting.ResponseServiceNotAvailable, leader.ErrNoLeader.Error())
}

// There can be no users without a cluster key.
const remarkNoKey = "this cluster " + phrase.NoUsers +
	": start its nodes with --security-dir, and with --access-control"

func (q *Requests) serve(ctx context.Context, cmd *remoting.Command, serve service) (*remoting.Command, error) {
	if q.Access.Config().Key == nil {
		return remoting.RefusalWith(remoting.CauseNoUsers, remoting.ResponseSystemError, remarkNoKey), nil
	}
	return serve(ctx, cmd)
}

func refusalOf(err error) *answer.Refusal {
	code := remoting.ResponseNoPermission // RocketMQ 5.x refuses changes with it
	switch _, invalid := errors.AsType[catalog.InvalidError](err); {
	case errors.Is(err, leader.ErrNotLeader), errors.Is(err, context.DeadlineExceeded):
		code = remoting.ResponseServiceNotAvailable
	case invalid:
		code = remoting.ResponseInvalidParameter
	case errors.Is(err, command.ErrLevel):
		code = remoting.ResponseSystemError
	}
	return answer.Refuse(code, "%v", err)
}

func (q *Requests) tables() *metadata.Tables { return q.Access.Config().Tables }

// userOf reads a user from a request's body, and its name from there or from the field that RocketMQ's tools set.
func userOf(cmd *remoting.Command) (u catalog.UserChange, err error) {
	var in remoting.UserInfo
	if err := json.Unmarshal(cmd.Body, &in); err != nil && len(cmd.Body) > 0 {
		return u, catalog.Invalid("the user cannot be read: %v", err)
	}
	u = catalog.UserChange{Secret: in.Password, Type: in.UserType, Status: in.UserStatus, KeepOld: in.OldSecret}
	u.Name = cmp.Or(cmd.GetString("username"), in.Username)
	return u, u.Check()
}

func changeUser(change func(context.Context, catalog.UserChange) error) service {
	return func(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
		u, err := userOf(cmd)
		if err == nil {
			err = change(ctx, u)
		}
		return &remoting.Command{}, err
	}
}

func (q *Requests) deleteUser(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	return &remoting.Command{}, q.Users.Delete(ctx, cmd.GetString("username"))
}

func userInfo(u command.User) remoting.UserInfo {
	info := remoting.UserInfo{
		Username:   u.Name,
		Password:   remoting.HiddenPassword,
		UserType:   u.Type,
		UserStatus: u.Status,
	}
	if two := len(u.OldSecret) > 0; two {
		info.OldSecret = &two
	}
	return info
}

func (q *Requests) getUser(_ context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	u, _, ok := q.tables().User(cmd.GetString("username"))
	if !ok {
		return &remoting.Command{}, nil
	}
	return withBody(userInfo(u))
}

func (q *Requests) listUsers(_ context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	part := cmd.GetString("filter")
	users, _ := q.tables().Users()
	list := []remoting.UserInfo{}
	for _, u := range users {
		if strings.Contains(u.Name, part) {
			list = append(list, userInfo(u))
		}
	}
	return withBody(list)
}

func withBody(body any) (*remoting.Command, error) {
	b, err := json.Marshal(body)
	return &remoting.Command{Body: b}, err
}
