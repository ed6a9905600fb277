package main

import (
	"fmt"
	"os"
	"slices"
	"text/tabwriter"
	"time"
)

// figure counts how many of some sends, messages or consumers have gone wrong in an outage.
type figure struct {
	Name    string
	Bad, Of int
	// Judged says that Bad must be 0 on RaftMQ. The other figures depend on when a client happens to ask for routes.
	Judged bool
}

func (f *figure) count(good bool) {
	f.Of++
	if !good {
		f.Bad++
	}
}

// figures evaluates an outage that has ended at a time.
func (a *application) figures(version string, ended time.Time) []figure {
	var all []figure
	for _, kind := range sendKinds {
		all = append(all, a.sendFigures(kind)...)
	}
	late := figure{Name: "new consumers that do not start, or get nothing during the outage", Judged: true}
	running := figure{Name: "running consumers that get nothing after the first minute", Judged: true}
	for _, c := range a.consumers {
		works := a.succeeded(c) && a.gotAny(c, settled, ended)
		if c.phase == settled {
			late.count(works)
		} else {
			running.count(works)
			all = append(all, a.missedBy(c))
		}
	}
	all = append(all, late, running)
	for i := range all {
		all[i].Name = version + ": " + all[i].Name
	}
	return all
}

// sendFigures counts the sends to the spread topic that have failed, or that its first consumer has never got.
func (a *application) sendFigures(kind string) []figure {
	early := figure{Name: kind + " sends failed or lost, first minute"}
	later := figure{Name: kind + " sends failed or lost, rest of the outage", Judged: true}
	byPhase := map[phase]*figure{noticing: &early, settled: &later}
	for _, send := range a.sends {
		if f := byPhase[send.phase]; f != nil && send.kind == kind && send.topic == a.wide {
			f.count(a.succeeded(send) && a.got(a.consumers[0], send, time.Now()))
		}
	}
	return []figure{early, later}
}

// missedBy counts the messages that were acknowledged since the failure, and that a consumer has never got.
func (a *application) missedBy(c attempt) figure {
	name := fmt.Sprintf("acknowledged messages missed by the %s consumer of %s", c.kind, c.topic)
	f := figure{Name: name, Judged: true}
	for _, send := range a.sends {
		if send.phase != warmingUp && send.topic == c.topic && send.kind != "one-way" && a.succeeded(send) {
			f.count(a.got(c, send, time.Now()))
		}
	}
	return f
}

// printFigures prints both systems' figures, and returns an error if a judged figure of RaftMQ is wrong.
func printFigures(name string, here, there []figure) error {
	if !slices.EqualFunc(here, there, func(a, b figure) bool { return a.Name == b.Name }) {
		return fmt.Errorf("%s: the kept result of RocketMQ has other figures; run with --fresh", name)
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "\t%s\tRaftMQ\tRocketMQ\n", name)
	failed := 0
	for i, f := range here {
		word := ""
		if f.Judged && (f.Bad > 0 || f.Of == 0) {
			word = "FAILED"
			failed++
		} else if f.Judged {
			word = "ok"
		}
		fmt.Fprintf(table, "%s\t%s\t%d of %d\t%d of %d\n", word, f.Name, f.Bad, f.Of, there[i].Bad, there[i].Of)
	}
	if err := table.Flush(); err != nil || failed == 0 {
		return err
	}
	return fmt.Errorf("%s: %d figures are wrong", name, failed)
}
