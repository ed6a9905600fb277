package clients

// The registry counts about how many bytes it holds for each user, so that Client.Limit can bound them.

const (
	memberBytes       = 600 // a place in a group without its texts
	subscriptionBytes = 200 // likewise
	tagBytes          = 24
	// compiledBytes is about what each byte of an SQL92 expression takes when it is compiled.
	compiledBytes = 32
)

func (c *Client) size(group string) int {
	return memberBytes + len(group) + len(c.ID) + len(c.subscription) + c.announced.size()
}

func (s *Subscription) size() int {
	n := subscriptionBytes + len(s.Topic) + len(s.SubString) + len(s.ExpressionType)
	for _, tag := range s.Tags {
		n += tagBytes + len(tag)
	}
	if s.MatchProperties != nil {
		n += compiledBytes * len(s.SubString)
	}
	return n + tagBytes*len(s.Codes)
}

func (a *announcement) size() int {
	n := len(a.kind) + len(a.model) + len(a.fromWhere)
	for _, s := range a.subscriptions {
		n += s.size()
	}
	return n
}

func (r *Registry) chargeLocked(user string, bytes int) {
	if r.mu.held[user] += bytes; r.mu.held[user] == 0 {
		delete(r.mu.held, user)
	}
}

// putLocked makes a client a member of a group in place of what its connection was, nil for nothing.
func (r *Registry) putLocked(members map[uint64]*Client, group string, conn uint64, c *Client) {
	if old := members[conn]; old != nil {
		r.chargeLocked(old.User, -old.size(group))
	}
	if c == nil {
		delete(members, conn)
		return
	}
	members[conn] = c
	r.chargeLocked(c.User, c.size(group))
}

// fitsLocked reports whether a heartbeat stays within its client's limit. One that adds nothing always does.
func (r *Registry) fitsLocked(h *Heartbeat) bool {
	if h.Client.Limit == 0 {
		return true
	}
	more, conn := 0, h.Client.Conn.ID()
	replaces := func(old *Client, c Client, group string) {
		if more += c.size(group); old != nil && old.User == c.User {
			more -= min(old.size(group), c.size(group))
		}
	}
	for _, name := range h.Producers {
		replaces(r.mu.producers[name][conn], h.Client, name)
	}
	for i := range h.Consumers {
		c, member := &h.Consumers[i], h.Client
		g := r.mu.consumers[c.Group]
		if g == nil {
			g = &consumers{}
		}
		member.subscription = subscriptionText(c)
		member.announced = announcementOf(c, g.members[conn])
		replaces(g.members[conn], member, c.Group)
	}
	return more == 0 || r.mu.held[h.Client.User]+more <= h.Client.Limit
}
