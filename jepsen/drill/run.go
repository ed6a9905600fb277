package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"raftmq/jepsen"
	"raftmq/jepsen/cluster"
)

// Config is what all drills share.
type Config struct {
	Binary, Prometheus string // paths of the programs
	Browser            *Browser
	Shipped            *Shipped
	// Factor divides the durations of the rules, the scrape interval and Prometheus's lookback. 1 is real time.
	Factor int
	// Dir gets a folder for each drill, which stays only if the drill fails.
	Dir string
	// Log reports progress.
	Log func(drill, text string)
}

// Result of a drill.
type Result struct {
	// Fired is the time from the cause until all of its alerts fired, and Resolved from the cure until none did.
	Fired, Resolved time.Duration
	// Also are the other alerts that fired at that time.
	Also []string
	Err  error
}

// Times in the rules' own measure.
const (
	settling = 3 * time.Minute // longer than the rules hold a value after a change
	outage   = 6 * time.Minute // longer than Prometheus's lookback, and than each range in the rules
	longest  = time.Hour       // that a rule waits or remembers
)

// Run performs a drill.
func Run(ctx context.Context, cfg Config, d Drill) (r Result) {
	s := &site{Config: cfg, ctx: ctx, drill: d, dir: filepath.Join(cfg.Dir, d.Name)}
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // Prometheus is killed when the thread that started it ends.
		s.perform(&r)
	}()
	<-done
	for _, end := range slices.Backward(s.ends) {
		end()
	}
	if r.Err = s.err; r.Err == nil {
		r.Err = os.RemoveAll(s.dir)
	}
	return r
}

func (s *site) perform(r *Result) {
	s.open()
	began := time.Now()
	s.step("all is well")
	s.awaitCalm()

	s.step("the incident begins")
	caused := time.Now()
	cure := s.drill.cause(s)
	firing := s.awaitAlerts(caused, r)
	s.awaitNamed(func(Sign) bool { return true }, true)

	if !s.drill.leaderless {
		s.step("the leader changes")
		s.changeLeader()
		s.checkStillFiring(firing, settling, "a leader change")
		s.awaitNamed(func(Sign) bool { return true }, true)
	}

	s.step("all nodes die")
	nodes := s.running()
	for _, n := range nodes {
		s.must(n.Kill())
	}
	s.checkStillFiring(firing, outage, "the death of all nodes")
	s.step("they start again")
	for _, n := range nodes {
		s.must(n.Start())
	}
	if !s.drill.leaderless {
		s.leader()
	}
	s.checkStillFiring(firing, settling, "the restart of the nodes")

	s.step("the cure")
	cured := time.Now()
	cure()
	s.await("the alerts resolve", longest, func() error { return s.noAlert(s.expects) })
	r.Resolved = time.Since(cured)
	s.awaitNamed(func(sign Sign) bool { return !sign.remembered }, false)
	s.checkPanels(began)
}

func (s *site) step(text string) { s.Log(s.drill.Name, text) }

// open starts the nodes, the steady traffic and Prometheus.
func (s *site) open() {
	// Long Raft timeouts keep a busy machine from causing incidents of its own.
	flags := slices.Concat(jepsen.DefaultFlags(),
		[]string{"--raft-heartbeat-timeout", "2s", "--raft-election-timeout", "2s"}, s.drill.flags)
	var err error
	s.cluster, err = cluster.New(cluster.Config{Dir: s.dir, Binary: s.Binary, Flags: flags})
	s.must(err)
	closeCluster := func() { s.err = errors.Join(s.err, s.cluster.Close()) }
	s.atEnd(closeCluster)
	if s.drill.prepare != nil {
		s.drill.prepare(s)
		s.atEnd(closeCluster) // The nodes must end before their disks are taken away.
	}
	s.must(s.cluster.StartAll())
	s.startPrometheus()
	s.leader()
	s.raftmq("cluster", "wait")
	s.raftmq("topic", "create", topic, "--queues", "1")
	s.produce(topic, 200, 300*time.Millisecond)
	s.consume(healthyGroup, 16, acceptAll)
}

// awaitCalm waits until Prometheus has seen a healthy cluster for a while, and nothing reports the incident.
func (s *site) awaitCalm() {
	s.await("the rules see a healthy cluster with a consumer", settling, func() error {
		const healthy = `raftmq:leader_settled and on (job) rocketmq_consumer_lag_messages ` +
			`unless on (job) raftmq:node_unsettled`
		_, found, err := s.prometheus.highest(s.ctx, healthy, time.Now(), time.Second)
		if err == nil && !found {
			err = errors.New("no data for " + healthy)
		}
		// On a busy machine, sends are really slow.
		return cmp.Or(err, s.noAlert(func(name string) bool { return name != "RaftMQSlowSends" || s.expects(name) }))
	})
	s.awaitNamed(func(Sign) bool { return true }, false)
}

func (s *site) expects(alert string) bool {
	return slices.ContainsFunc(s.drill.Signs, func(sign Sign) bool { return sign.Alert == alert })
}

// noAlert reports an alert that is pending or firing and whose name is among the chosen ones.
func (s *site) noAlert(chosen func(name string) bool) error {
	alerts, err := s.prometheus.alerts(s.ctx)
	for _, a := range alerts {
		if chosen(a.name()) {
			return fmt.Errorf("%s is %s: %s", a.name(), a.State, a.Annotations["summary"])
		}
	}
	return err
}

// awaitAlerts waits until an alert of each sign fires, and returns those that do.
func (s *site) awaitAlerts(caused time.Time, r *Result) (firing []alert) {
	var all []alert
	s.await("the alerts fire", longest, func() (err error) {
		all, err = s.prometheus.alerts(s.ctx)
		all = slices.DeleteFunc(all, func(a alert) bool { return a.State != "firing" })
		for _, sign := range s.drill.Signs {
			if !slices.ContainsFunc(all, sign.matches) {
				return cmp.Or(err, fmt.Errorf("%s does not fire with the labels %v", sign.Alert, sign.labels))
			}
		}
		return nil
	})
	r.Fired = time.Since(caused)
	for _, a := range all {
		summary := a.Annotations["summary"]
		switch {
		case !s.expects(a.name()):
			r.Also = append(r.Also, a.name())
			continue
		case !slices.ContainsFunc(s.drill.Signs, func(sign Sign) bool { return sign.matches(a) }):
			s.must(fmt.Errorf("%s blames the wrong one: %s", a.name(), summary))
		case a.ActiveAt.Before(caused.Add(-s.scaled(scrapeInterval))):
			s.must(fmt.Errorf("%s began before its cause: %s", a.name(), summary))
		case strings.Contains(summary, "<error") || strings.Contains(summary, "  "):
			s.must(fmt.Errorf("the summary of %s lacks a value: %s", a.name(), summary))
		}
		s.step(a.name() + " fires: " + summary)
		firing = append(firing, a)
	}
	slices.Sort(r.Also)
	r.Also = slices.Compact(r.Also)
	return firing
}

func (sign Sign) matches(a alert) bool {
	for name, value := range sign.labels {
		if a.Labels[name] != value {
			return false
		}
	}
	return a.name() == sign.Alert
}

// checkStillFiring waits for a duration of the rules, and checks that no alert has resolved or begun again since it
// first fired.
func (s *site) checkStillFiring(firing []alert, wait time.Duration, after string) {
	s.sleep(s.scaled(wait))
	now, err := s.prometheus.alerts(s.ctx)
	s.must(err)
	for _, was := range firing {
		i := slices.IndexFunc(now, func(a alert) bool { return maps.Equal(a.Labels, was.Labels) })
		if i < 0 {
			s.must(fmt.Errorf("%s has resolved after %s: %s", was.name(), after, was.Annotations["summary"]))
		} else if !now[i].ActiveAt.Equal(was.ActiveAt) {
			s.must(fmt.Errorf("%s has begun again at %s, after %s", was.name(), now[i].ActiveAt, after))
		}
	}
}

// awaitNamed waits until "raftmq cluster status" and the console's first page name the chosen signs, or none of them.
func (s *site) awaitNamed(chosen func(Sign) bool, named bool) {
	check := func(text string, pattern func(Sign) string) error {
		for _, sign := range s.drill.Signs {
			if chosen(sign) && regexp.MustCompile(pattern(sign)).MatchString(text) != named {
				return fmt.Errorf("want a match of %q to be %t in:\n%s", pattern(sign), named, text)
			}
		}
		return nil
	}
	s.await("cluster status is right", 0, func() error {
		text, err := s.try("", "cluster", "status")
		if !named && err != nil { // In an incident the exit status may be 1.
			return err
		}
		return check(text, func(sign Sign) string { return sign.status })
	})
	s.await("the console's first page is right", 0, func() error {
		nodes := s.running()
		if len(nodes) == 0 {
			return errors.New("no node runs")
		}
		text, err := s.Browser.firstPage(nodes[0].Addrs.HTTP)
		if err == nil && !strings.Contains(text, nodes[0].ID) {
			err = fmt.Errorf("it does not show the cluster:\n%s", text)
		}
		return cmp.Or(err, check(text, func(sign Sign) string { return cmp.Or(sign.console, sign.status) }))
	})
}

// changeLeader hands the leadership to n1, or from there to n2: these two run in every incident that has a leader.
func (s *site) changeLeader() {
	next := s.node("n1")
	if s.leader() == next {
		next = s.node("n2")
	}
	s.await(next.ID+" leads", 0, func() error {
		_, err := s.try("", "cluster", "transfer", "--to", next.ID)
		return err
	})
}

// checkPanels runs the queries of the dashboard over the time of the drill.
func (s *site) checkPanels(since time.Time) {
	var errs []error
	for _, p := range s.Shipped.panels {
		own := slices.Contains(s.drill.panels, p.Title)
		if !own && slices.ContainsFunc(All(), func(d Drill) bool { return slices.Contains(d.panels, p.Title) }) {
			continue
		}
		for _, t := range p.Targets {
			scrape := s.scaled(scrapeInterval)
			most, found, err := s.prometheus.highest(s.ctx, t.query(scrape), since, scrape)
			if err == nil && !found {
				err = errors.New("no data")
			} else if err == nil && own && most <= 0 {
				err = errors.New("it never shows more than 0")
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("panel %q, %s: %w", p.Title, t.Expr, err))
			}
		}
	}
	s.must(errors.Join(errs...))
}
