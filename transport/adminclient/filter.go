package adminclient

import (
	"slices"
	"strings"
)

// Filter selects messages by their content. Empty fields select all.
type Filter struct {
	Tag  string // a TAG expression
	Key  string // one of the keys, or the client's id
	Text string // a part of the body, in upper or lower case
}

// Matches reports whether a message meets all conditions.
func (f Filter) Matches(m *Message) bool {
	return TagMatches(f.Tag, m.Tag) &&
		(f.Key == "" || slices.Contains(strings.Fields(m.Keys), f.Key) || m.Keys == f.Key || m.UniqueKey() == f.Key) &&
		(f.Text == "" || strings.Contains(strings.ToLower(m.Body), strings.ToLower(f.Text)))
}
