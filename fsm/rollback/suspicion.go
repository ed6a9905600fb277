package rollback

import (
	"net/netip"
	"slices"
	"time"
)

const (
	// maxSuspicions bounds the suspicions that are reported, and reportTime is how long each is reported.
	maxSuspicions = 10
	reportTime    = 24 * time.Hour
)

// Suspicion says that a consumer has named an offset beyond the end of its queue soon after a start. The data folders
// may be an earlier copy, or the consumer may be wrong.
type Suspicion struct {
	Group, Topic string
	QueueID      int32
	Host         netip.Addr
	Offset, End  int64
	// Started is when the broker group began to serve.
	Started time.Time
}

// Suspicions returns this leader's first suspicion for each consumer group.
func (g *Guard) Suspicions() []Suspicion {
	g.mu.Lock()
	defer g.mu.Unlock()
	isOld := func(s Suspicion) bool { return g.cfg.Now().Sub(s.Started) > reportTime }
	return slices.DeleteFunc(slices.Clone(g.suspicions), isOld)
}

func (g *Guard) forgetSuspicions() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.suspicions = nil
}

// positionLocked returns the position by which a consumer's offset is judged, or false if the offset is taken as it is.
// Without a mark, only a consumer that has raised a suspicion is judged (Suspicion-Stays-Local). beyond is the result
// of beyondEnd.
func (g *Guard) positionLocked(c Consumer, offset int64, beyond bool) (position int64, ok bool) {
	if position, marked := g.Position(); marked {
		return position, true
	}
	start := g.start.Load()
	if start == nil || c.Sender == Tool || c.isBuiltin() {
		return 0, false
	}
	if beyond {
		g.connectionLocked(c.Conn).begin(c, g.cfg.Now()).suspected = offset
		g.reportLocked(c, offset, start.at)
		return start.position, true
	}
	p := g.conns[c.Conn].progressOf(c)
	return start.position, p != nil && p.isSuspect(offset)
}

// isSuspect reports whether an offset within the queue may have the same source as the offset that raised a suspicion.
func (p *progress) isSuspect(offset int64) bool {
	return p.suspected > 0 && (offset >= p.suspected || p.stalePull > 0)
}

func (g *Guard) reportLocked(c Consumer, offset int64, started time.Time) {
	known := slices.ContainsFunc(g.suspicions, func(s Suspicion) bool { return s.Group == string(c.Group) })
	if known || len(g.suspicions) == maxSuspicions {
		return
	}
	s := Suspicion{
		Group:   string(c.Group),
		Topic:   string(c.Topic),
		QueueID: c.QueueID,
		Host:    c.Host,
		Offset:  offset,
		Started: started,
	}
	_, s.End = g.cfg.Span(s.Topic, s.QueueID)
	g.suspicions = append(g.suspicions, s)
	g.cfg.Logger.Warn("a consumer has an offset beyond the end of its queue, so either that offset is wrong or the "+
		"data folders are an earlier copy", "client", s.Host, "consumer-group", s.Group, "topic", s.Topic,
		"queue", s.QueueID, "offset", s.Offset, "end", s.End)
}

// beyondEnd reports whether a queue is certain never to have reached an offset. It may wait, so the caller must not
// hold the lock.
func (g *Guard) beyondEnd(c Consumer, offset int64) bool {
	beyond := func() bool {
		_, end := g.cfg.Span(string(c.Topic), c.QueueID)
		return offset > end
	}
	return beyond() && g.cfg.CatchUp() && beyond() // The node may have applied more in between.
}
