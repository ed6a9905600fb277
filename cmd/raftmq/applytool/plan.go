package applytool

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
)

// The actions of a change.
const (
	create = "create"
	update = "change"
	remove = "delete"
)

// change is one line of the difference between a cluster and a file.
type change struct {
	Action   string       `json:"action"`
	Kind     string       `json:"kind"`
	Name     string       `json:"name"`
	Settings []difference `json:"settings,omitempty"`
}

type difference struct {
	Key  string `json:"key"`
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
}

func (c change) String() string {
	var parts []string
	for _, d := range c.Settings {
		parts = append(parts, d.Key+" "+textIf(c.Action == update, cmp.Or(d.From, "-")+" -> ")+cmp.Or(d.To, "-"))
	}
	sign := map[string]string{create: "+", update: "~", remove: "-"}[c.Action]
	return fmt.Sprintf("%s %s %s%s", sign, c.Kind, c.Name, textIf(parts != nil, ": "+strings.Join(parts, ", ")))
}

// plan is what makes a cluster match a file.
type plan struct {
	Changes []change `json:"changes"`
	// Unchanged counts the file's entries that the cluster has already, and Unlisted what only --prune would delete.
	Unchanged int  `json:"unchanged"`
	Unlisted  int  `json:"unlisted"`
	Applied   bool `json:"applied"`
	adminclient.Warnings

	prune       bool
	catalog     api.CatalogChange
	quotas      command.QuotasChange
	permissions struct{ set, remove, keep []permission }
}

// newPlan compares a file with a cluster, and adds to the file's problems what does not fit that cluster.
func newPlan(f *file, s *state, prune bool) *plan {
	p := &plan{Changes: []change{}, prune: prune, catalog: api.CatalogChange{Hide: prune}}
	setQuotas, goneQuotas := compare(p, quotas, f.quotas, s.quotas, nil)
	p.quotas = command.QuotasChange{Set: setQuotas, Delete: names(quotas, goneQuotas)}
	after := p.planTopics(f, s)
	p.planGroups(f, s, after)
	p.planPermissions(f, s)
	p.checkQueueLimits(f, s, after)
	return p
}

// compare notes the changes of one kind. It returns the entries that differ, and what is to be deleted. differs has
// the names whose settings are not the same in all broker groups.
func compare[T any](p *plan, k *kind[T], wanted section[T], have []T, differs map[string]bool) (set, gone []T) {
	left := byName(k, have)
	for _, e := range wanted {
		c := change{Action: update, Kind: k.noun, Name: k.name(&e.value)}
		was, exists := left[c.Name]
		delete(left, c.Name)
		if !exists {
			c.Action = create
			was, _ = k.fresh(c.Name) // only its defaults matter
		}
		for _, f := range k.fields {
			if from, to := f.Shown(&was), f.Shown(&e.value); from != to && exists {
				c.Settings = append(c.Settings, difference{f.Key, from, to})
			} else if !exists && to != "" && (from != to || f.AlwaysExported) {
				c.Settings = append(c.Settings, difference{Key: f.Key, To: to})
			}
		}
		if differs[c.Name] {
			c.Settings = append(c.Settings, difference{"in the broker groups", "different", "alike"})
		}
		if exists && c.Settings == nil {
			p.Unchanged++
		} else {
			p.Changes = append(p.Changes, c)
			set = append(set, e.value)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(left)) {
		switch {
		case wanted == nil || k.noun == topics.noun && record.OfGroup(name):
		case p.prune:
			p.Changes = append(p.Changes, change{Action: remove, Kind: k.noun, Name: name})
			gone = append(gone, left[name])
		default:
			p.Unlisted++
		}
	}
	return set, gone
}

func byName[T any](k *kind[T], list []T) map[string]T {
	all := make(map[string]T, len(list))
	for i := range list {
		all[k.name(&list[i])] = list[i]
	}
	return all
}

func names[T any](k *kind[T], list []T) []string { return slices.Sorted(maps.Keys(byName(k, list))) }

// queuesOf counts as a quota does: a closed share keeps its queues.
func (s *state) queuesOf(t topic) int64 {
	shares := slices.Compact(slices.Sorted(slices.Values(settings.SplitList(t.On + "," + s.holders[t.TopicName]))))
	return int64(max(t.ReadQueueNums, t.WriteQueueNums)) * int64(max(len(shares), 1))
}

// placed returns the file's topics with their broker groups as the cluster names them. Without any, a topic stays.
func placed(f *file, s *state, before map[string]topic) section[topic] {
	wanted := slices.Clone(f.topics)
	for i, e := range wanted {
		t := &wanted[i].value
		names, err := adminclient.Resolve(s.placement, t.TopicName, settings.SplitList(t.On))
		if err == nil && names != nil && record.OfGroup(t.TopicName) {
			err = fmt.Errorf("topic %s lies where its group consumes", t.TopicName)
		}
		if err != nil {
			f.wrong(cmp.Or(e.lines["on"], e.line), "%v", err)
		}
		t.On = strings.Join(names, ",")
		if t.On == "" || len(s.placement.BrokerGroups) == 1 {
			t.On = before[t.TopicName].On
		}
	}
	return wanted
}

// planTopics returns the topics that the cluster has afterwards.
func (p *plan) planTopics(f *file, s *state) map[string]topic {
	before := byName(topics, s.topics)
	set, gone := compare(p, topics, placed(f, s, before), s.topics, s.topicDiffers)
	after := maps.Clone(before)
	for _, e := range f.topics {
		t, was := e.value, before[e.value.TopicName]
		// A file that gives both numbers means them, and gets a warning as the flags do.
		givesBoth := e.lines[settings.ReadQueues] > 0 && e.lines[settings.WriteQueues] > 0
		if t.WriteQueueNums > t.ReadQueueNums && !givesBoth &&
			(t.WriteQueueNums != was.WriteQueueNums || t.ReadQueueNums != was.ReadQueueNums) {
			f.wrong(cmp.Or(e.lines["write-queue-nums"], e.line), "topic %s: consumers would read only %d of its %d "+
				"queues; give both write-queue-nums and read-queue-nums", t.TopicName, t.ReadQueueNums,
				t.WriteQueueNums)
		}
	}
	// Those that lose queues come first, so that they make room under a quota.
	growth := func(t topic) int { return cmp.Compare(s.queuesOf(t), s.queuesOf(before[t.TopicName])) }
	slices.SortStableFunc(set, func(a, b topic) int { return growth(a) - growth(b) })
	for _, t := range set {
		p.catalog.Topics = append(p.catalog.Topics, api.CatalogTopic{Topic: t})
		after[t.TopicName] = t
	}
	p.catalog.DeleteTopics = names(topics, gone)
	for _, name := range p.catalog.DeleteTopics {
		delete(after, name)
	}
	return after
}

func (p *plan) planGroups(f *file, s *state, after map[string]topic) {
	have, wanted := byName(groups, s.groups), slices.Clone(f.groups)
	for i, e := range wanted {
		g, had := &wanted[i].value, have[e.value.GroupName].Modes
		for _, name := range slices.Sorted(maps.Keys(g.Modes)) {
			_, known := had[name] // it may be one of the broker's topics
			if _, exists := after[name]; !exists && (!known || slices.Contains(p.catalog.DeleteTopics, name)) {
				f.wrong(cmp.Or(e.lines["modes"], e.line), "group %s has a mode for topic %s; add that to the topics",
					g.GroupName, name)
			}
		}
		// A mode cannot be deleted, so one that the file does not name becomes the default.
		modes := map[string]settings.Mode{}
		for name := range had {
			if !slices.Contains(p.catalog.DeleteTopics, name) {
				modes[name] = settings.Mode{}
			}
		}
		maps.Copy(modes, g.Modes)
		g.Modes = modes
	}
	set, gone := compare(p, groups, wanted, s.groups, s.groupDiffers)
	for _, g := range set {
		p.catalog.Groups = append(p.catalog.Groups, api.CatalogGroup{Group: g})
	}
	p.catalog.DeleteGroups = names(groups, gone)
}

func (p *plan) planPermissions(f *file, s *state) {
	missing := map[string]bool{}
	for _, e := range f.permissions {
		if user := e.value.User; !s.users[user] && !missing[user] {
			missing[user] = true
			f.wrong(e.line, "user %s does not exist, and a file has no secrets: first run raftmq user create %[1]s",
				user)
		}
	}
	all := &p.permissions
	all.set, all.remove = compare(p, permissions, f.permissions, s.permissions, nil)
	after := byName(permissions, slices.Concat(s.permissions, all.set))
	for _, name := range names(permissions, all.remove) {
		delete(after, name)
	}
	for _, gone := range all.remove {
		gone.Default = true
		if stays, ok := after[permissions.name(&gone)]; ok && stays.Decision != "allow" {
			f.wrong(0, "to delete the permission of %s for %s would lift its default denial for a moment: change that "+
				"permission into a denial instead", stays.User, stays.Resource)
		} else if ok {
			all.keep = append(all.keep, stays)
		}
	}
}

// checkQueueLimits finds the topics whose new queues a quota would refuse when others have been stored already.
func (p *plan) checkQueueLimits(f *file, s *state, after map[string]topic) {
	before := byName(topics, s.topics)
	for _, q := range byName(quotas, slices.Concat(s.quotas, p.quotas.Set)) {
		if q.MaxQueues == 0 || slices.Contains(p.quotas.Delete, q.Name) {
			continue
		}
		var sum int64
		for name, t := range after {
			if counts(q, name) {
				sum += s.queuesOf(t)
			}
		}
		for _, e := range f.topics {
			name := e.value.TopicName
			if sum > q.MaxQueues && counts(q, name) && s.queuesOf(after[name]) > s.queuesOf(before[name]) {
				f.wrong(cmp.Or(e.lines["queues"], e.line), "topic %s: with its %d queues the topics of quota %s have "+
					"%d; allowed: %d", name, s.queuesOf(after[name]), q.Name, sum, q.MaxQueues)
				break
			}
		}
	}
}

// counts reports whether a topic's queues count for a quota.
func counts(q quota, topic string) bool {
	prefix, open := strings.CutSuffix(q.Name, "*")
	return (topic == prefix || open && strings.HasPrefix(topic, prefix)) && !record.OfGroup(topic)
}

// refused adds the server's refusals to the file's problems.
func (f *file) refused(refusals []api.CatalogRefusal) {
	ofTopics, ofGroups := map[string]api.CatalogRefusal{}, map[string]api.CatalogRefusal{}
	for _, r := range refusals {
		if r.Hides {
			r.Reason += "; only --prune removes them"
		}
		if r.Topic != "" {
			ofTopics[r.Topic] = r
		} else {
			ofGroups[r.Group] = r
		}
	}
	locate(f, topics, f.topics, ofTopics)
	locate(f, groups, f.groups, ofGroups)
}

// locate notes each refusal at the line of its key, or else at the line of its entry.
func locate[T any](f *file, k *kind[T], entries section[T], refusals map[string]api.CatalogRefusal) {
	for _, e := range entries {
		name := k.name(&e.value)
		r, refused := refusals[name]
		if !refused {
			continue
		}
		delete(refusals, name)
		given := k.fields.Get(&e.value, slices.Collect(maps.Keys(e.lines)))
		if field := k.fields.Blamed(r.Key, given); field != nil {
			f.wrong(e.lines[field.Key], "%s %s: %s is %q: %s", k.noun, name, field.Key, given[field.Key], r.Reason)
		} else {
			f.wrong(e.line, "%s %s: %s", k.noun, name, r.Reason)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(refusals)) {
		f.wrong(0, "%s %s is not in the file, and cannot be deleted: %s", k.noun, name, refusals[name].Reason)
	}
}
