package usage

import (
	"strconv"

	"raftmq/fsm/messaging/stats"
)

// page is text in Prometheus's exposition format 0.0.4. Names of topics and groups have no character that a label's
// value must escape.
type page struct {
	b       []byte
	common  string
	room    int // series by topic and group that may still be written
	omitted int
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

// series writes one by topic or group, if the limit allows it.
func (p *page) series(name, labels string, v int64) {
	if p.room == 0 {
		p.omitted++
		return
	}
	p.room--
	p.value(name, labels, v)
}

// sendDurations writes how long sends took from the proposal to the answer.
func (p *page) sendDurations(puts *stats.Puts) {
	const name = "raftmq_send_duration_seconds"
	p.family(name, "histogram", "time from the arrival of a message in the leader's Raft to its answer")
	buckets, count, seconds := puts.Histogram()
	for _, b := range buckets {
		p.value(name+"_bucket", `{le="`+strconv.FormatFloat(b.Seconds, 'g', -1, 64)+`"}`, b.Count)
	}
	p.value(name+"_bucket", `{le="+Inf"}`, count)
	p.b = append(append(p.b, name...), "_sum "...)
	p.b = append(strconv.AppendFloat(p.b, seconds, 'g', -1, 64), '\n')
	p.value(name+"_count", "", count)
}
