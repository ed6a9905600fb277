package auth

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"raftmq/fsm/command"
	"raftmq/transport/auth/action"
)

// CheckPermission returns why a permission is not valid, and brings it into the form that is stored.
func CheckPermission(e *command.Permission) error {
	_, _, err := parsePermission(*e)
	if err != nil {
		return err
	}
	for i, name := range e.Actions {
		do, _ := action.Parse(name)
		e.Actions[i] = actionName(do)
	}
	return nil
}

func actionName(do Action) string {
	for _, n := range action.Names {
		if n.Action == do {
			return n.Name
		}
	}
	return ""
}

// parsePermission reads an entry, and for which types of resource it counts. prefix is the whole name of one that does
// not end in *.
func parsePermission(e command.Permission) (p permission, of []kind, err error) {
	if p.prefix, of, err = parseResource(e.Resource); err != nil {
		return p, nil, err
	}
	p.fallback = e.Default
	for _, name := range e.Actions {
		do, ok := action.Parse(name)
		if !ok {
			return p, nil, fmt.Errorf("action %q: allowed: %s", name, allowedActions())
		}
		p.actions |= do
	}
	if p.actions == 0 {
		return p, nil, fmt.Errorf("no action for %s: allowed: %s", e.Resource, allowedActions())
	}
	for _, text := range e.Sources {
		source, err := parseSource(text)
		if err != nil {
			return p, nil, err
		}
		p.sources = append(p.sources, source)
	}
	switch e.Decision {
	case command.DecisionAllow:
		p.exclusive = e.Exclusive
	case command.DecisionDeny:
		p.deny = true
	default:
		return p, nil, fmt.Errorf("decision %q: allowed: %s, %s", e.Decision, command.DecisionAllow,
			command.DecisionDeny)
	}
	return p, of, nil
}

func allowedActions() string {
	names := make([]string, len(action.Names))
	for i, n := range action.Names {
		names[i] = n.Name
	}
	return strings.Join(names, ", ")
}

func parseResource(resource string) (name string, of []kind, err error) {
	if resource == "*" {
		return "", []kind{cluster, topic, group}, nil
	}
	typeName, name, _ := strings.Cut(resource, ":")
	k := slices.Index(kindNames[:], typeName)
	name, _ = strings.CutSuffix(name, "*")
	if k < 0 || name == "" && !strings.HasSuffix(resource, ":*") || strings.Contains(name, "*") {
		return "", nil, fmt.Errorf("resource %q: allowed: *, Topic:NAME, Group:NAME, Cluster:NAME; NAME may end in *",
			resource)
	}
	return name, []kind{kind(k)}, nil
}

// parseSource reads an address or a CIDR range.
func parseSource(text string) (netip.Prefix, error) {
	if source, err := netip.ParsePrefix(text); err == nil {
		return source.Masked(), nil
	}
	address, err := netip.ParseAddr(text)
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("source %q: allowed: IP addresses and ranges such as 10.0.0.0/8", text)
	}
	return netip.PrefixFrom(address.Unmap(), address.Unmap().BitLen()), nil
}
