package messaging

import "bytes"

// takesOverdue is takes for a send whose time of delivery has passed. Another try of the same request may be stored as
// a timer message. m is not prepared yet, and is as before if the result is false.
func (d *duplicates) takesOverdue(m *Send) bool {
	o := &m.Options
	isLate := o.ForwardedIn != 0 && o.ForwardedIn < d.s.raft.State().Term
	if o.Unanswered == nil && o.Repeat == FirstTry && !isLate {
		return false
	}
	sent := m.Message
	if m.prepare() == nil && m.overdue {
		m.Message, m.asIfOnTime = sent, true
		err := m.prepare()
		m.asIfOnTime = false
		if err == nil && d.takesAsTimer(m) {
			return true
		}
	}
	m.Message = sent
	return false
}

// takesAsTimer looks for a copy from the very same request. A dedup window does not count, because an application may
// send a timer message again after its delivery.
func (d *duplicates) takesAsTimer(m *Send) bool {
	if m.Options.Unanswered != nil {
		return d.takesFromQueue(m)
	}
	state := d.s.raft.State()
	if !state.Ready || len(m.UniqueKey) == 0 || !bytes.Equal(m.Message.Topic, timerTopic) {
		return false
	}
	d.awaitIndex(state.Term + d.unclaimed.Load())
	r, given := &m.resent, m.Options.Repeat
	*r = resent{Send: m, try: r.try}
	if given == FirstTry {
		m.Options.Repeat = m.Options.MayRepeat
	}
	found, _ := r.search(m.UniqueKey)
	m.Options.Repeat = given
	if found {
		r.answer()
	}
	return found
}
