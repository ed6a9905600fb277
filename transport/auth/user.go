package auth

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"raftmq/fsm/command"
	"raftmq/transport/auth/action"
)

// Action is what may be done to a resource.
type Action = action.Set

// The actions, which package action explains.
const (
	Pub           = action.Pub
	Sub           = action.Sub
	Create        = action.Create
	Update        = action.Update
	Delete        = action.Delete
	Get           = action.Get
	List          = action.List
	All           = action.All
	Read          = action.Read
	Describe      = action.Describe
	DescribeGroup = action.DescribeGroup
)

// kind is a type of resource.
type kind uint8

const (
	cluster kind = iota
	topic
	group
	kinds
)

var kindNames = [kinds]string{"Cluster", "Topic", "Group"}

// user is a user as requests are checked: its secret in clear, its permissions in the order in which they decide.
type user struct {
	name     string
	secret   string
	old      string // a second secret, "" for none
	node     bool
	super    bool
	disabled bool
	own      [kinds]permissions
	fallback [kinds]permissions // count for names that no own one fits
	// restricted: a permission for topics may keep the user from reading one.
	restricted bool
}

// signsWith reports whether a secret is valid for the user.
func (u *user) signsWith(secret string) bool {
	return secret == u.secret || u.old != "" && secret == u.old
}

// permissions for one type of resource.
type permissions struct {
	exact    map[string]*permission
	prefixes []*permission // the longest first; "" is for all names
}

type permission struct {
	prefix    string
	actions   Action
	sources   []netip.Prefix // none: from everywhere
	deny      bool
	exclusive bool
	fallback  bool
}

type verdict uint8

const (
	none     verdict = iota // no permission fits
	excluded                // one allows other actions
	unnamed                 // one allows it, but was not written for this topic of the broker
	denied
	allowed
)

// decision is a verdict and the permission that gave it, nil for none.
type decision struct {
	verdict verdict
	by      *permission
}

// byName reports whether a permission has decided that is not for all names.
func (d decision) byName() bool { return d.by != nil && d.by.prefix != "" }

// consider takes the next less specific permission into account, and reports whether that settles the matter.
func (d *decision) consider(p *permission, do Action, from netip.Addr) (final bool) {
	switch {
	case len(p.sources) > 0 && !slices.ContainsFunc(p.sources, func(s netip.Prefix) bool { return s.Contains(from) }):
		return false
	case p.actions&do != 0 && p.deny:
		*d = decision{denied, p}
		return true
	case p.actions&do != 0:
		*d = decision{allowed, p}
		return true
	case !p.deny && d.verdict == none:
		*d = decision{excluded, p}
	}
	return p.exclusive
}

// decide returns what the most specific permission says that counts.
func (p *permissions) decide(name []byte, do Action, from netip.Addr) (d decision) {
	if e, ok := p.exact[string(name)]; ok && d.consider(e, do, from) {
		return d
	}
	for _, e := range p.prefixes {
		if len(name) >= len(e.prefix) && string(name[:len(e.prefix)]) == e.prefix && d.consider(e, do, from) {
			break
		}
	}
	return d
}

func (u *user) decide(k kind, name []byte, do Action, from netip.Addr) (d decision) {
	if do&action.Separately != 0 {
		for one := Pub; one <= List; one <<= 1 {
			if do&one == 0 {
				continue
			}
			if next := u.decide(k, name, one, from); next.verdict > d.verdict {
				d = next
			}
		}
		return d
	}
	if d = u.own[k].decide(name, do, from); d.verdict != none {
		return d
	}
	return u.fallback[k].decide(name, do, from)
}

// compile makes a user of what the tables have. An entry that this version cannot read permits nothing.
func compile(stored command.User, secret, old string, entries []command.Permission) *user {
	u := &user{
		name:     stored.Name,
		secret:   secret,
		old:      old,
		super:    stored.Type == command.UserSuper,
		disabled: stored.Status != command.UserEnabled,
	}
	for _, e := range entries {
		p, of, err := parsePermission(e)
		if err != nil {
			continue
		}
		to := &u.own
		if e.Default {
			to = &u.fallback
		}
		for _, k := range of {
			to[k].add(&p, strings.HasSuffix(e.Resource, "*"))
			u.restricted = u.restricted || k == topic && (p.deny || p.actions&Sub == 0)
		}
	}
	for k := range kinds {
		u.own[k].sort()
		u.fallback[k].sort()
	}
	return u
}

func (p *permissions) add(e *permission, prefix bool) {
	if prefix {
		p.prefixes = append(p.prefixes, e)
		return
	}
	if p.exact == nil {
		p.exact = map[string]*permission{}
	}
	p.exact[e.prefix] = e
}

// sort keeps Topic:* before *, which was read first: both have an empty prefix.
func (p *permissions) sort() {
	slices.Reverse(p.prefixes)
	slices.SortStableFunc(p.prefixes, func(a, b *permission) int { return cmp.Compare(len(b.prefix), len(a.prefix)) })
}
