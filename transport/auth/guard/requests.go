package guard

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/auth"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// changeTimeout bounds a change; mqadmin waits 5 s.
const changeTimeout = 4 * time.Second

// Requests serves the requests that read and change users and permissions: those of mqadmin 4.9 (50 to 54) and of 5.x
// (3001 to 3010), which raftmq user and raftmq acl send too. The leader answers them. mqadmin sends a change to each
// node of a cluster, so a change that is there already is a success.
type Requests struct {
	Access     *auth.Access
	Leader     *leader.Router
	Commit     command.Commit
	BrokerName string
	ClientAddr string
}

// service answers one request.
type service func(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error)

// Register registers the requests at a client port's server.
func (q *Requests) Register(s *transport.Server) {
	for code, serve := range map[int32]service{
		remoting.RequestAuthCreateUser:               q.createUser,
		remoting.RequestAuthUpdateUser:               q.updateUser,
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
		s.Handle(code, q.Leader.Only(noLeader, func(r transport.Responder, cmd *remoting.Command) {
			ctx, cancel := context.WithTimeout(q.Leader.Context(), changeTimeout)
			defer cancel()
			resp, err := q.serve(ctx, cmd, serve)
			if err != nil {
				answer.Refused(r, refusalOf(err))
				return
			}
			r.Reply(resp)
		}))
	}
}

func noLeader(r transport.Responder) {
	r.ReplyError(remoting.ResponseServiceNotAvailable, leader.ErrNoLeader.Error())
}

// errNoKey: there can be no users without a cluster key.
var errNoKey = errors.New("this cluster has no users: start its nodes with --security-dir, and with --access-control")

// parameterError is answered as RocketMQ answers an invalid parameter.
type parameterError struct{ text string }

func (e *parameterError) Error() string { return e.text }

func invalid(format string, args ...any) error { return &parameterError{fmt.Sprintf(format, args...)} }

func (q *Requests) serve(ctx context.Context, cmd *remoting.Command, serve service) (*remoting.Command, error) {
	if q.Access.Config().Key == nil {
		return nil, errNoKey
	}
	return serve(ctx, cmd)
}

func refusalOf(err error) *answer.Refusal {
	code := remoting.ResponseNoPermission // RocketMQ 5.x refuses changes with it
	var parameter *parameterError
	switch {
	case errors.Is(err, leader.ErrNotLeader), errors.Is(err, context.DeadlineExceeded):
		code = remoting.ResponseServiceNotAvailable
	case errors.As(err, &parameter):
		code = remoting.ResponseInvalidParameter
	case errors.Is(err, command.ErrLevel), errors.Is(err, errNoKey):
		code = remoting.ResponseSystemError
	}
	return answer.Refuse(code, "%v", err)
}

func (q *Requests) now() int64 { return q.Access.Config().Now().UnixMilli() }

func (q *Requests) tables() *metadata.Tables { return q.Access.Config().Tables }

// userOf reads a user from a request's body, and its name from there or from the field that RocketMQ's tools set.
func userOf(cmd *remoting.Command) (u remoting.UserInfo, err error) {
	if len(cmd.Body) > 0 {
		if err := json.Unmarshal(cmd.Body, &u); err != nil {
			return u, invalid("the user cannot be read: %v", err)
		}
	}
	if name := cmd.GetString("username"); name != "" {
		u.Username = name
	}
	return u, checkUser(u)
}

func checkUser(u remoting.UserInfo) error {
	if err := remoting.CheckUserName(u.Username); err != nil {
		return invalid("%v", err)
	}
	switch {
	case u.UserType != "" && u.UserType != command.UserSuper && u.UserType != command.UserNormal:
		return invalid("user type %q: allowed: %s, %s", u.UserType, command.UserSuper, command.UserNormal)
	case u.UserStatus != "" && u.UserStatus != command.UserEnabled && u.UserStatus != command.UserDisabled:
		return invalid("user status %q: allowed: %s, %s", u.UserStatus, command.UserEnabled,
			command.UserDisabled)
	}
	return nil
}

func (q *Requests) createUser(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	u, err := userOf(cmd)
	if err != nil {
		return nil, err
	}
	if u.Password == "" {
		return nil, errors.New("the password is blank")
	}
	err = q.putUser(ctx, u, true)
	if errors.Is(err, metadata.ErrUserExists) && q.equal(u) {
		err = nil
	}
	return &remoting.Command{}, err
}

// equal reports whether a user is as a request wants to create it.
func (q *Requests) equal(u remoting.UserInfo) bool {
	have, _, _ := q.tables().User(u.Username)
	secret, err := q.Access.Config().Key.Open(have.Name, have.Secret)
	return err == nil && secret == u.Password && (u.UserType == "" || u.UserType == have.Type)
}

// putUser seals the secret here, before the proposal (Deterministic-Apply).
func (q *Requests) putUser(ctx context.Context, u remoting.UserInfo, create bool) error {
	put := command.UserPut{
		User:   command.User{Name: u.Username, Type: u.UserType, Status: u.UserStatus},
		Create: create,
		Millis: q.now(),
	}
	if u.Password != "" || u.OldSecret != nil {
		if err := q.Access.LockSecrets(ctx); err != nil {
			return err
		}
		defer q.Access.UnlockSecrets()
		if err := q.seal(&put.User, u, create); err != nil {
			return err
		}
	}
	return q.Commit(ctx, put)
}

// seal sets the secrets that a user has after a request. A request that is repeated changes nothing more.
func (q *Requests) seal(to *command.User, u remoting.UserInfo, create bool) error {
	key := q.Access.Config().Key
	have, _, _ := q.tables().User(u.Username)
	secret, _ := key.Open(have.Name, have.Secret) // "" if there is none that can be used
	old, _ := key.Open(have.Name, have.OldSecret)
	keep := !create && u.OldSecret != nil && *u.OldSecret
	if u.Password != "" && u.Password != secret {
		if err := remoting.CheckSecret(u.Password); err != nil {
			return invalid("%v", err)
		}
		switch {
		case !keep:
			secret = ""
		case q.tables().Level() < command.LevelOldSecret:
			return fmt.Errorf("a user cannot have two secret keys yet: %w", command.ErrLevel)
		case old != "":
			return invalid("user %s has two secret keys already: first run raftmq user set %[1]s --drop-old-secret",
				u.Username)
		}
		secret, old = u.Password, secret
	} else if u.OldSecret != nil && !keep {
		old = ""
	}
	if secret != "" {
		to.Secret = key.Seal(u.Username, secret)
	}
	if old != "" {
		to.OldSecret = key.Seal(u.Username, old)
	}
	return nil
}

func (q *Requests) updateUser(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	u, err := userOf(cmd)
	if err != nil {
		return nil, err
	}
	if u.UserType == command.UserNormal || u.UserStatus == command.UserDisabled {
		if err := q.keepAdministrator(u.Username); err != nil {
			return nil, err
		}
	}
	return &remoting.Command{}, q.putUser(ctx, u, false)
}

// keepAdministrator refuses a change that would leave the cluster without an administrator.
func (q *Requests) keepAdministrator(without string) error {
	users, _ := q.tables().Users()
	changes := false
	for _, u := range users {
		if u.Type != command.UserSuper || u.Status != command.UserEnabled {
			continue
		}
		if u.Name != without {
			return nil
		}
		changes = true
	}
	if !changes {
		return nil
	}
	return fmt.Errorf("%s is the only administrator: create another one first", without)
}

func (q *Requests) deleteUser(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	return q.delete(ctx, cmd.GetString("username"))
}

func (q *Requests) delete(ctx context.Context, name string) (*remoting.Command, error) {
	if err := q.keepAdministrator(name); err != nil {
		return nil, err
	}
	err := q.Commit(ctx, command.UserDelete{Name: name, Millis: q.now()})
	if errors.Is(err, metadata.ErrNoUser) {
		err = nil
	}
	return &remoting.Command{}, err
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
