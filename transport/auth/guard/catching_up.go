package guard

import (
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
	"raftmq/transport/signature"
)

// servedByOldTables reports whether a node that has not caught up serves a request which its tables permit. An operator
// must be able to examine and to restart such a node. A producer sends the end of a transaction only once. A postponed
// commit could be dropped, because requests with unverified signatures can fill the list of postponed commits.
func servedByOldTables(r *rule, cmd *remoting.Command) bool {
	return r.operation != nil && r.operation.WhileCatchingUp || cmd.Code == remoting.RequestEndTransaction
}

// whileCatchingUp answers a request whose decision may be outdated, so that its client tries another node. The
// administrator of the security folder gets the node's status, which says why it does not catch up.
func (g *guard) whileCatchingUp(cmd *remoting.Command) (code int32, remark string) {
	signedCode, _, bound := signature.Request(cmd)
	switch {
	case cmd.Code == api.GetStatus.Code && bound && signedCode == cmd.Code && !asksForChecksum(cmd):
		secret, ok := g.access.FirstSecret(cmd.GetString(signature.AccessKeyField))
		if ok && g.key(secret).Verify(cmd, new(signature.Variant)) {
			return remoting.ResponseSuccess, ""
		}
	case cmd.Code == remoting.RequestGetRouteInfoByTopic && cmd.Get(signature.RequestField) == nil:
		g.conn.Abort() // a stock client stays with a name server until the connection ends
	case g.postpone != nil:
		g.postpone(cmd, laterCheck(g.access, g.from))
	}
	return remoting.ResponseServiceNotAvailable, auth.ErrCatchingUp.Error()
}
