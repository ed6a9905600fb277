package guard

import (
	"net/netip"
	"slices"

	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// Postpone sees each request that a node cannot judge while it catches up. If the client will not repeat the request,
// Postpone may keep a copy, which must pass check before it has any effect. check changes its argument as a guard does,
// and may sleep. It returns SERVICE_NOT_AVAILABLE if it has to be repeated with a new copy.
type Postpone func(cmd *remoting.Command, check func(*remoting.Command) (code int32, remark string))

// laterCheck returns the check of a request from an address, as if that request came on a new connection.
func laterCheck(a *auth.Access, from netip.Addr) func(*remoting.Command) (int32, string) {
	return func(cmd *remoting.Command) (int32, string) {
		// The first check may have added this field, which the signature does not cover.
		cmd.Ext = slices.DeleteFunc(cmd.Ext, func(f remoting.Field) bool { return f.Key == auth.UserField })
		g := open(a, noConnection{}, from)
		defer g.Close()
		code, remark := g.Check(cmd)
		if g.Surplus() { // The user has too many connections now.
			return remoting.ResponseServiceNotAvailable, remark
		}
		return code, remark
	}
}

type noConnection struct{}

func (noConnection) Close() error { return nil }
func (noConnection) Abort()       {}
