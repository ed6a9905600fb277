package api

import "cmp"

// LiteLag is what a bound consumer group has not finished in the lite topics of its parent.
type LiteLag struct {
	Parent string `json:"parent"`
	// Unknown says that the figures lack a broker group, because its leader's index is not ready.
	Unknown bool `json:"unknown,omitempty"`
	// Subscribed counts the messages of the lite topics that have a subscriber, and Others the rest.
	Subscribed int64 `json:"subscribed"`
	Others     int64 `json:"others"`
	// Names counts the lite topics that have these messages.
	Names    int64 `json:"names"`
	InFlight int64 `json:"inFlight"`
	Retrying int64 `json:"retrying"`
	// LagMillis is the age of the oldest message. Others count for it only while the consumer group has no member.
	LagMillis int64 `json:"lagMillis"`
	// Expired counts the messages that were unfinished when their lite topics expired. They are no trouble.
	Expired int64 `json:"expired"`
}

// Messages counts the unfinished messages of all lite topics.
func (l LiteLag) Messages() int64 { return l.Subscribed + l.Others }

func (l *LiteLag) add(part LiteLag) {
	l.Parent = cmp.Or(l.Parent, part.Parent)
	l.Unknown = l.Unknown || part.Unknown
	l.Subscribed += part.Subscribed
	l.Others += part.Others
	l.Names += part.Names
	l.InFlight += part.InFlight
	l.Retrying += part.Retrying
	l.LagMillis = max(l.LagMillis, part.LagMillis)
	l.Expired += part.Expired
}
