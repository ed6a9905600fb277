package operator

import (
	"fmt"
	"time"

	"raftmq/fsm/raftnode"
	"raftmq/transport/metrics"
)

// Limits from which a node's status warns. The alerts in docs/monitoring/alerts.yaml have the same ones.
const (
	certificateNotice  = 30 * 24 * time.Hour
	connectionsPercent = 80
	timersLate         = time.Minute
	slowSend           = 500 * time.Millisecond
	// fewestSlowSends keeps a single slow send of a quiet minute from counting as 1 % of them.
	fewestSlowSends = 10
)

// readings are the figures that warnings are made from.
type readings struct {
	now              time.Time
	leads            bool
	certificateEnds  time.Time // zero without a certificate
	securityRefused  bool      // the present files of the security folder cannot be used
	conns, maxConns  int64     // maxConns is 0 without a limit
	timersOverdue    time.Duration
	slowSends, sends int64 // of the last whole minute
	omittedSeries    int
	votesAnyway      bool // it has a vote although it runs with --never-vote
}

func (o *Service) readings(state raftnode.State) readings {
	c := &o.cfg
	r := readings{
		now:             c.Now(),
		leads:           state.Ready,
		certificateEnds: c.CertificateEnds(),
		securityRefused: c.SecurityRefused(),
		timersOverdue:   c.Messaging.Timers.Stats().Overdue,
		omittedSeries:   c.OmittedSeries(),
		votesAnyway:     c.Members.Self().NeverVotes && o.hasVote(),
	}
	r.conns, r.maxConns = c.Server.ConnLimit()
	r.slowSends, r.sends = c.Messaging.Counts.Puts.SlowerThan(slowSend)
	return r
}

// warnings describes what needs attention while the node serves, in one sentence each, with what to do.
func (r readings) warnings() (list []string) {
	if left := r.certificateEnds.Sub(r.now); !r.certificateEnds.IsZero() && left < certificateNotice {
		verb := "expires"
		if left < 0 {
			verb = "has expired"
		}
		list = append(list, fmt.Sprintf("its certificate %s at %s, after which clients and other nodes refuse it: "+
			"run raftmq security renew, and copy the new files to the node", verb,
			r.certificateEnds.UTC().Format(time.RFC3339)))
	}
	if r.securityRefused {
		list = append(list, "it cannot use the changed files of its --security-dir, and continues with the previous "+
			"files: this node's log says why; fix the files before you restart the node")
	}
	if r.maxConns > 0 && 100*r.conns > connectionsPercent*r.maxConns {
		list = append(list, fmt.Sprintf("%d client connections are open, and its limit of open files allows %d: "+
			"raise that limit (LimitNOFILE), or find the clients that leave connections open", r.conns, r.maxConns))
	}
	if r.votesAnyway {
		list = append(list, "it has a vote, so --never-vote has no effect: remove the setting; or, to take its vote "+
			"away, let it leave (raftmq node leave) and start it again")
	}
	if !r.leads {
		return list
	}
	if r.timersOverdue > timersLate {
		list = append(list, fmt.Sprintf("timer messages are %v late: they wait while a disk is full or a message is "+
			"damaged; this node's log says why", r.timersOverdue.Round(time.Second)))
	}
	if r.slowSends >= fewestSlowSends && 100*r.slowSends > r.sends {
		list = append(list, fmt.Sprintf("sends are slow: %d of %d in the last minute took more than %v; look at the "+
			"disks of the nodes and at the network between them", r.slowSends, r.sends, slowSend))
	}
	if r.omittedSeries > 0 {
		list = append(list, fmt.Sprintf("its metrics leave out %d series of topics and consumer groups, so graphs "+
			"and alerts may miss them: raise --metrics-max-series, or delete unused groups", r.omittedSeries))
	}
	return list
}

// limitMetrics tell alerts how many connections and how many failed nodes are too many.
func (o *Service) limitMetrics(gauge metrics.Report) {
	var voters, used float64
	servers, _ := o.cfg.Raft.Servers() // There are none while the node shuts down.
	for _, s := range servers {
		voters += metrics.Flag(s.Voter)
	}
	if open, limit := o.cfg.Server.ConnLimit(); limit > 0 {
		used = float64(open) / float64(limit)
	}
	gauge("voters", "nodes of the cluster that have a vote, whether they run or not", voters)
	gauge("voter", "1 if this node has a vote", metrics.Flag(o.hasVote()))
	gauge("client_connections_used_ratio", "open client connections as a part of those that the limit of open files "+
		"allows; at 1, new ones are closed", used)
}
