package metadata

import "strings"

// LiteParent returns a consumer group's setting lite-parent, or "".
func (t *catalog) LiteParent(group string) string {
	if text, _ := t.own.get(GroupSettingsNamespace, group); !strings.Contains(text, "liteParent") {
		return "" // This is much faster than decoding the text.
	}
	return t.GroupExtensions(group).LiteParent
}

// BoundParent returns the topic whose lite topics a consumer group reads, or "" if it is not bound to a topic that this
// broker group has with the type LITE. Offsets in the queues of that topic mean nothing for the consumer group.
func (t *catalog) BoundParent(group string) string {
	if parent := t.LiteParent(group); t.IsLite(parent) {
		return parent
	}
	return ""
}

// IsBoundTo reports whether a topic is a consumer group's BoundParent.
func (t *catalog) IsBoundTo(group, topic string) bool {
	return topic != "" && t.BoundParent(group) == topic
}
