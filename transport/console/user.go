package console

import (
	"errors"
	"net/http"
	"net/netip"
	"slices"

	"raftmq/transport/adminclient"
	"raftmq/transport/auth"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// What is special about a caller who has signed in as a user of access control.

// addressOf is where a request comes from, for permissions with sources. Headers of proxies are not believed.
func addressOf(r *http.Request) netip.Addr {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr) // an invalid address is in no range
	return peer.Addr().Unmap()
}

// unauthorized gives a refused sign-in its status.
func unauthorized(err error) error {
	if refused := (*auth.Refusal)(nil); errors.As(err, &refused) {
		return refuse(http.StatusUnauthorized, "%s", refused.Remark)
	}
	return err
}

// visitor returns the caller who has a token of signIn.
func (c *Console) visitor(r *http.Request, pass string) (caller, error) {
	user, err := c.cfg.Users.Visit(pass, addressOf(r))
	if err != nil {
		return caller{}, unauthorized(err)
	}
	if user.Administers() {
		return caller{user.Name(), administer, user}, nil
	}
	return caller{user.Name(), operate, user}, nil
}

// deniedBy returns the remark of an error that is a refusal of access control.
func deniedBy(err error) (remark string, denied bool) {
	cause, remark := client.CauseOf(err)
	return remark, cause == remoting.CauseAccessDenied
}

var errUnreadable = refuse(http.StatusForbidden, "access control: you have no permission for the topic of this message")

// reads reports whether the caller may see a message. Each message that an answer has must pass it.
func (r *request) reads(m *adminclient.Message) bool {
	return r.caller.user == nil || r.caller.user.Reads(auth.Place([]byte(m.Topic), m.Journey()))
}

// readable leaves the messages out of a page that the caller may not see.
func (r *request) readable(p page[adminclient.Message]) page[adminclient.Message] {
	p.Items = slices.DeleteFunc(p.Items, func(m adminclient.Message) bool { return !r.reads(&m) })
	return p
}
