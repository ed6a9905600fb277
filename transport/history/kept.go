package history

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"raftmq/transport/api"
)

const (
	// maxTracks is how many topics have a history, and how many groups. A full track takes 5 to 7 kB.
	maxTracks = 1000
	// maxChanges bounds the leader changes of a cluster that keeps electing.
	maxChanges = 500
	// fading is what is left of a track's weight after a step: half of it after about 17 minutes.
	fading = 0.99
)

// The measures of which topics and groups have a history.
var (
	ofTopics = []measure{in, out, failed, lag}
	ofGroups = []measure{out, failed, lag}
)

// kept is all that a node remembers. Its zero value is empty.
type kept struct {
	slot           int64 // of the newest sample
	cluster        [measures]series
	topics, groups table
	disk           series
	leader         api.LeaderChange // the newest that is known
	changes        []api.LeaderChange
}

// table has the tracks of topics or of groups. A name without one had no traffic and no lag since the slot complete.
type table struct {
	tracks   map[string]*track
	complete int64
}

type track struct {
	name     string
	series   []series // by the measures of its table
	weight   float32
	active   int64 // the newest slot in which it had a figure above 0
	complete int64 // of the table when the track began
}

func (k *kept) add(s *sample) {
	if s.Slot == k.slot || s.Slot <= 0 || s.Slot > maxSlot {
		return
	}
	k.slot = s.Slot
	for m := range measures {
		k.cluster[m].put(s.Slot, s.Cluster.point(m), m.peak())
	}
	k.topics.add(s.Slot, &s.Topics, ofTopics)
	k.groups.add(s.Slot, &s.Groups, ofGroups)
}

func (t *table) add(slot int64, e *entries, of []measure) {
	maps.DeleteFunc(t.tracks, func(_ string, tr *track) bool { return slot-tr.active > dayPoints*daySlots })
	listed := make(map[string]*figures, len(e.List))
	var fresh []*entry
	for i := range e.List {
		if listed[e.List[i].Name] = &e.List[i].Figures; t.tracks[e.List[i].Name] == nil {
			fresh = append(fresh, &e.List[i])
		}
	}
	if !t.admit(slot, fresh, len(of)) || e.Cut {
		t.complete = slot + 1
	}
	for name, tr := range t.tracks {
		tr.weight *= fading
		f := listed[name]
		switch {
		case f != nil:
			tr.weight, tr.active = max(tr.weight, f.weight()), slot
		case e.Cut:
			continue // its figures are not known
		default:
			f = &figures{}
		}
		for i, m := range of {
			tr.series[i].put(slot, f[m], m.peak())
		}
	}
}

// forgetDeleted drops the tracks of names that do not exist. It spares a track with recent figures, because a follower
// may get a sample before it has applied the creation of a topic.
func (t *table) forgetDeleted(slot int64, exists func(name string) bool) {
	maps.DeleteFunc(t.tracks, func(name string, tr *track) bool { return slot-tr.active > staleSlots && !exists(name) })
}

// admit begins tracks for entries, which come with the heaviest first. In a full table an entry replaces a track of
// less than half its weight, so that names of about the same weight do not keep replacing each other. It reports
// whether there was room for all.
func (t *table) admit(slot int64, fresh []*entry, measures int) (all bool) {
	all = len(t.tracks)+len(fresh) <= maxTracks
	var lightest []*track
	if !all {
		lightest = slices.SortedFunc(maps.Values(t.tracks),
			func(a, b *track) int { return cmp.Compare(a.weight, b.weight) })
	}
	if t.tracks == nil {
		t.tracks = map[string]*track{}
	}
	for _, e := range fresh {
		if len(t.tracks) == maxTracks {
			if len(lightest) == 0 || e.Figures.weight() <= 2*lightest[0].weight {
				break
			}
			delete(t.tracks, lightest[0].name)
			lightest = lightest[1:]
		}
		t.tracks[e.Name] = &track{name: e.Name, series: make([]series, measures), active: slot, complete: t.complete}
	}
	return all
}

// noteLeader is called with what the node knows now. The first leader that it learns of is no change.
func (k *kept) noteLeader(now time.Time, id string, term uint64) {
	if id == "" || term == k.leader.Term {
		return
	}
	first := k.leader.Leader == ""
	k.leader = api.LeaderChange{At: now.UnixMilli(), Leader: id, Term: term}
	if !first {
		k.changes = append(k.changes[max(0, len(k.changes)+1-maxChanges):], k.leader)
	}
}

// read answers a request. As in the rule of access control, a topic goes before a group.
func (k *kept) read(req api.HistoryRequest, nodeID string, now time.Time) *api.History {
	p := spanOf(req.Day, now)
	h := &api.History{Step: p.slots * step.Milliseconds(), Series: map[string]api.Points{}}
	h.Start = p.first * h.Step
	h.LeaderChanges = slices.DeleteFunc(append([]api.LeaderChange{}, k.changes...),
		func(c api.LeaderChange) bool { return c.At < h.Start })
	switch {
	case req.Topic != "":
		k.readTrack(h, p, &k.topics, req.Topic, ofTopics)
	case req.Group != "":
		k.readTrack(h, p, &k.groups, req.Group, ofGroups)
	default:
		for m := range measures {
			h.Series[measureNames[m]] = k.cluster[m].read(p)
		}
		h.Disks = map[string]api.Points{nodeID: k.disk.read(p)}
	}
	return h
}

// readTrack adds the series of a name. Before its track began they are 0 wherever a complete sample says so.
func (k *kept) readTrack(h *api.History, p span, t *table, name string, of []measure) {
	tr := t.tracks[name]
	if tr == nil {
		tr, h.LeftOut = &track{series: make([]series, len(of)), complete: t.complete}, t.complete > k.slot
	}
	for i, m := range of {
		points := tr.series[i].read(p)
		for j := range points {
			n := p.first + int64(j)
			if _, covered := tr.series[i].at(p, n); covered {
				break
			}
			if total, _ := k.cluster[lag].at(p, n); api.Known(total) && n*p.slots >= tr.complete &&
				(tr.active == 0 || n*p.slots < tr.active) {
				points[j] = 0
			}
		}
		h.Series[measureNames[m]] = points
	}
}
