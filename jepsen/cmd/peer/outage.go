package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// outage is the failure of one of two masters. It needs servers of its own, so outages run after the programs.
type outage struct {
	name   string
	silent bool // the processes are frozen instead of killed
	lasts  time.Duration
}

var outages = []outage{
	{name: "outage-killed", lasts: 90 * time.Second},
	{name: "outage-silent", silent: true, lasts: 3 * time.Minute},
}

const (
	// noticeTime is 30 s for the name servers, and 30 s until a client asks for its routes again.
	noticeTime = time.Minute
	// calmTime lets consumers take all their queues and store their offsets before the failure.
	calmTime = 25 * time.Second
	// recoveryTime is how long producers go on after the master is back, and drainTime how long consumers do then.
	recoveryTime, drainTime = 45 * time.Second, 45 * time.Second
)

// lateConsumers start during the outage. A consumer with SQL92 has a broker of its own choice check the expression, so
// there are several.
var lateConsumers = []string{"push", "orderly", "lite", "broadcasting", "sql92", "sql92", "sql92", "sql92"}

type startMasters func(*servers, context.Context, outage) (*masters, error)

// compare runs the outage here and, unless its result is kept, at the same time on RocketMQ. It prints the figures.
func (o outage) compare(ctx context.Context, with options) error {
	var there []figure
	var errThere error
	var running sync.WaitGroup
	file := filepath.Join(with.results, o.name+".json")
	kept, _ := os.ReadFile(file)
	if with.fresh || json.Unmarshal(kept, &there) != nil {
		running.Go(func() {
			there, errThere = o.run(ctx, with, (*servers).startRocketMasters)
			if errThere == nil {
				text, _ := json.Marshal(there) // Numbers and texts cannot fail.
				errThere = os.WriteFile(file, text, 0o644)
			}
		})
	}
	here, err := o.run(ctx, with, (*servers).startBrokerGroups)
	running.Wait()
	if err := errors.Join(err, errThere); err != nil {
		return fmt.Errorf("%s: %w", o.name, err)
	}
	return printFigures(o.name, here, there)
}

// run takes one system through the outage.
func (o outage) run(ctx context.Context, with options, start startMasters) (figures []figure, err error) {
	ctx, cancel := context.WithTimeout(ctx, startTime+o.lasts)
	defer cancel()
	s := &servers{options: with}
	s.work = filepath.Join(with.work, o.name)
	defer s.stop()
	m, err := start(s, ctx, o)
	if err != nil {
		return nil, err
	}
	versions := []string{"java5", "java4"}
	var all applications
	for i, classPath := range []string{with.clients, with.oldClients} {
		a, err := s.startApplication(ctx, m, versions[i], classPath)
		if err != nil {
			return nil, err
		}
		all = append(all, a)
	}
	all.warmUp(ctx)
	if err := m.fail(); err != nil {
		return nil, err
	}
	all.sendFor(ctx, noticing, noticeTime)
	for _, kind := range lateConsumers {
		for _, a := range all {
			a.consumers = append(a.consumers, a.order("start", kind, a.wide, settled))
		}
		all.sendFor(ctx, settled, time.Second)
	}
	all.sendFor(ctx, settled, o.lasts-noticeTime-time.Duration(len(lateConsumers))*time.Second)
	ended := time.Now()
	if err := m.restore(); err != nil {
		return nil, err
	}
	all.sendFor(ctx, recovering, recoveryTime)
	select {
	case <-time.After(drainTime):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for i, a := range all {
		figures = append(figures, a.figures(versions[i], ended)...)
	}
	return figures, nil
}

type applications []*application

// warmUp starts the consumers that run through the outage, and waits until they work.
func (all applications) warmUp(ctx context.Context) {
	var starting sync.WaitGroup
	for _, a := range all {
		starting.Go(func() {
			a.startSurely(ctx, "push", a.wide)
			a.startSurely(ctx, "broadcasting", a.wide)
			a.startSurely(ctx, "push", a.narrow)
		})
	}
	starting.Wait()
	for ctx.Err() == nil && slices.ContainsFunc(all, func(a *application) bool { return !a.warm() }) {
		all.sendFor(ctx, warmingUp, time.Second)
	}
	all.sendFor(ctx, warmingUp, calmTime)
}

// sendFor sends a round every second.
func (all applications) sendFor(ctx context.Context, p phase, d time.Duration) {
	for ; d > 0 && ctx.Err() == nil; d -= time.Second {
		for _, a := range all {
			a.sendRound(p)
		}
		time.Sleep(time.Second)
	}
}
