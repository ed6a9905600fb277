package auth

import (
	"raftmq/transport/remoting"
	"raftmq/transport/signature"
)

// A node that has not caught up since its start may lack users, secrets and permissions. It serves what its tables
// permit, but cannot know that anything else is forbidden (Never-Guess).

const remarkCatchingUp = "access control: this node has not caught up with its cluster and may not know the user or " +
	"its permissions yet: retry in a moment or ask another node"

// mayBeOutdated reports whether a refusal may be due to changes of users that this node has not applied yet.
func (a *Access) mayBeOutdated(cmd *remoting.Command) bool {
	name := cmd.Get(signature.AccessKeyField)
	return a.Enforces() && a.cfg.CaughtUp != nil && !a.cfg.CaughtUp() && len(name) > 0 && string(name) != NodeUser
}

// whileCatchingUp answers a request whose refusal may be outdated, so that its client tries another node. The
// administrator of the security folder gets the node's status, which says why it does not catch up.
func (g *guard) whileCatchingUp(cmd *remoting.Command) (code int32, remark string) {
	switch {
	case cmd.Code == remoting.RequestNodeStatus && g.access.byFirstAdministrator(cmd):
		return remoting.ResponseSuccess, ""
	case cmd.Code == remoting.RequestGetRouteInfoByTopic && cmd.Get(signature.RequestField) == nil:
		g.conn.Abort() // a stock client stays with a name server until the connection ends
	}
	return remoting.ResponseServiceNotAvailable, remarkCatchingUp
}

// byFirstAdministrator reports whether the administrator of the security folder has signed a request. A user of that
// name in the tables decides instead.
func (a *Access) byFirstAdministrator(cmd *remoting.Command) bool {
	name, secret := a.cfg.FirstAdministrator()
	if _, known := a.user([]byte(name)); known || cmd.GetString(signature.AccessKeyField) != name {
		return false
	}
	code, _, ok := signature.Request(cmd)
	return ok && code == cmd.Code && signature.NewKey(secret).Verify(cmd, new(signature.Variant))
}
