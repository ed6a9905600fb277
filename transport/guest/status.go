package guest

import (
	"fmt"
	"slices"
	"strings"

	"raftmq/fsm/metadata"
	"raftmq/transport/api"
	"raftmq/transport/metrics"
)

// mostNamed is how many topics a warning names.
const mostNamed = 5

// Registrations returns this node's state at each name server.
func (g *Guest) Registrations() (list []api.Registration) {
	if g == nil || g.cfg.NeverVotes() {
		return nil
	}
	for _, l := range g.links {
		l.mu.Lock()
		list = append(list, l.status)
		l.mu.Unlock()
	}
	return list
}

// Warnings has a sentence for each problem, with what to do.
func (g *Guest) Warnings() (list []string) {
	for _, r := range g.Registrations() {
		if r.Problem != "" {
			list = append(list, fmt.Sprintf("its registration with RocketMQ's name server %s fails: %s", r.NameServer,
				r.Problem))
		}
	}
	if topics := g.namesakes(); len(topics) > 0 {
		list = append(list, "RocketMQ's clients do not see these topics here, because RocketMQ has topics of the same "+
			"names: "+some(topics)+"; delete them here, or run raftmq topic move")
	}
	if topics := g.topicsOnRival(); len(topics) > 0 {
		list = append(list, "the broker that has taken the name "+g.cfg.BrokerName+" has these topics too, and "+
			"running consumers may have skipped its first messages: "+some(topics)+"; rewind their consumer groups "+
			"before you stop that broker (docs/getting-started/migration-name-conflict.md)")
	}
	if clients := g.misdirected(); len(clients) > 0 {
		list = append(list, "clients ask this node for topics that have queues on RocketMQ, and miss the messages "+
			"there: "+some(clients)+"; give those clients RocketMQ's name servers or its proxy, or complete the move")
	}
	return list
}

func (g *Guest) namesakes() []string {
	return g.topicsOfOffers(func(o offer) []string { return o.namesakes })
}

func (g *Guest) topicsOnRival() []string {
	return g.topicsOfOffers(func(o offer) []string { return o.onRival })
}

// topicsOfOffers merges a list from the latest offers to all name servers.
func (g *Guest) topicsOfOffers(list func(offer) []string) (topics []string) {
	if g == nil {
		return nil
	}
	for _, l := range g.links {
		l.mu.Lock()
		topics = append(topics, list(l.offered)...)
		l.mu.Unlock()
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// misdirected describes the direct clients whose topics can be read on the host.
func (g *Guest) misdirected() (list []string) {
	for _, c := range g.DirectClients() {
		if r, _ := g.hostRoute(c.Topic); len(r.brokersWith(metadata.PermRead)) > 0 {
			list = append(list, c.Topic+" from "+c.Host)
		}
	}
	return list
}

func some(list []string) string {
	if len(list) > mostNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(list[:mostNamed], ", "), len(list)-mostNamed)
	}
	return strings.Join(list, ", ")
}

// Metrics reports the figures without labels.
func (g *Guest) Metrics(gauge, _ metrics.Report) {
	gauge("registration_split_topics", "topics whose clients see only RaftMQ's queues or only RocketMQ's queues",
		float64(len(g.namesakes())+len(g.misdirected())))
}

// AppendMetrics appends a series for each name server, in the text format of Prometheus.
func (g *Guest) AppendMetrics(dst []byte) []byte {
	const name = "raftmq_registration_failing"
	dst = append(dst, "# HELP "+name+" 1 while this node's registration with the RocketMQ name server name_server "+
		"has a problem\n# TYPE "+name+" gauge\n"...)
	for _, r := range g.Registrations() {
		dst = fmt.Appendf(dst, "%s{name_server=%q} %v\n", name, r.NameServer, metrics.Flag(r.Problem != ""))
	}
	return dst
}
