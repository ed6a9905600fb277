package usage

import (
	"strconv"

	"raftmq/fsm/messaging/stats"
)

// page is text in Prometheus's exposition format 0.0.4. Names of topics and groups have no character that a label's
// value must escape.
type page struct {
	b      []byte
	common string
	limit  int // of the series by topic and group

	lines   []line     // those series, until cut
	counts  [ranks]int // of lines
	omitted int
	// omittedScaling is counted apart, because a cluster without an autoscaler misses nothing.
	omittedScaling int
}

// rank says which series the limit keeps: those of the lowest rank, and among them the first ones.
type rank uint8

const (
	verdict  rank = iota // it names a trouble
	alarm                // it is the figure that makes a trouble
	detail               // it belongs to a trouble, or counts failures
	ordinary             // lag and traffic
	quiet                // a count of something that has not happened
	scaling              // it is for autoscalers, which can use the HTTP API instead
	ranks
)

// line is where a series is in a page.
type line struct {
	from, to int
	rank     rank
}

func (p *page) family(name, kind, help string) {
	p.b = append(append(append(append(p.b, "# HELP "...), name...), ' '), help...)
	p.b = append(append(append(append(p.b, "\n# TYPE "...), name...), ' '), kind...)
	p.b = append(p.b, '\n')
}

func (p *page) value(name, labels string, v int64) {
	p.b = append(append(append(p.b, name...), labels...), ' ')
	p.b = append(strconv.AppendInt(p.b, v, 10), '\n')
}

// series writes an ordinary one by topic or group.
func (p *page) series(name, labels string, v int64) { p.ranked(ordinary, name, labels, v) }

// ranked writes a series by topic or group, which cut may remove again.
func (p *page) ranked(r rank, name, labels string, v int64) {
	p.computed(r, name, func() (string, int64) { return labels, v })
}

// computed is ranked for a series that is not worth computing if the limit has no room for it.
func (p *page) computed(r rank, name string, compute func() (labels string, v int64)) {
	before := 0
	for _, n := range p.counts[:r+1] {
		before += n
	}
	if before >= p.limit {
		p.omit(r)
		return
	}
	from := len(p.b)
	labels, v := compute()
	p.value(name, labels, v)
	p.lines = append(p.lines, line{from, len(p.b), r})
	p.counts[r]++
}

func (p *page) omit(r rank) {
	if r == scaling {
		p.omittedScaling++
	} else {
		p.omitted++
	}
}

// cut removes the series that are beyond the limit.
func (p *page) cut() {
	if len(p.lines) <= p.limit {
		return
	}
	var room [ranks]int
	left := p.limit
	for r, n := range p.counts {
		room[r] = min(n, left)
		left -= room[r]
	}
	end, next := 0, 0 // of the text that is kept, and where the text begins that was not looked at
	for _, l := range p.lines {
		if room[l.rank] > 0 {
			room[l.rank]--
			continue
		}
		end += copy(p.b[end:], p.b[next:l.from])
		next = l.to
		p.omit(l.rank)
	}
	p.b = p.b[:end+copy(p.b[end:], p.b[next:])]
}

// sendDurations writes how long sends took from the proposal to the answer.
func (p *page) sendDurations(puts *stats.Puts) {
	const name = "raftmq_send_duration_seconds"
	p.family(name, "histogram", "time from the arrival of a message in the leader's Raft to its response")
	buckets, count, seconds := puts.Histogram()
	for _, b := range buckets {
		p.value(name+"_bucket", `{le="`+strconv.FormatFloat(b.Seconds, 'g', -1, 64)+`"}`, b.Count)
	}
	p.value(name+"_bucket", `{le="+Inf"}`, count)
	p.b = append(append(p.b, name...), "_sum "...)
	p.b = append(strconv.AppendFloat(p.b, seconds, 'g', -1, 64), '\n')
	p.value(name+"_count", "", count)
}
