// Command peer runs programs with stock clients against RaftMQ and against a real RocketMQ, and holds the results
// against the invariants Never-Worse and Accounted-For. scripts/compare-delivery prepares its files and starts it in a
// network namespace of its own, where all ports are free.
//
// A program is a function that uses topics and groups of its own. Programs mostly wait, so they run side by side: the
// Go clients in this process, and the Java clients in a JVM for each version, whose listeners ask this process what to
// do.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"sync"
	"syscall"
	"time"
)

// program is what an application and its operator do.
type program struct {
	name string
	run  func(*run)
	// alone: it uses a command that RocketMQ lacks.
	alone bool
	// cold: it needs a node that counts no message as being in memory.
	cold bool
	// heavy: it keeps the machine busy, so it runs after the others.
	heavy bool
	// last: it changes the leader, so it runs after the heavy programs.
	last bool
	// differs is the reason why less may arrive here than on RocketMQ. The manual has to give it too.
	differs string
}

// phases counts the sets of programs that run one after another.
const phases = 3

func (p program) phase() int {
	switch {
	case p.last:
		return 2
	case p.heavy:
		return 1
	}
	return 0
}

// sideBySide programs run at a time. With many more, the JVM's threads leave the servers no time on two cores.
const sideBySide = 28

type options struct {
	work, raftmq, clients, oldClients, rocketmq, results string
	fresh                                                bool
}

func main() {
	log.SetFlags(0)
	var o options
	flag.StringVar(&o.work, "work", "", "folder with nginx.conf and grpc.pem, for all other files")
	flag.StringVar(&o.raftmq, "raftmq", "", "the raftmq binary")
	flag.StringVar(&o.clients, "clients", "", "class path of Clients.java")
	flag.StringVar(&o.oldClients, "old-clients", "", "class path with the clients of 4.x")
	flag.StringVar(&o.rocketmq, "rocketmq", "", "class path of RocketMQ")
	flag.StringVar(&o.results, "results", "", "folder that keeps RocketMQ's results")
	flag.BoolVar(&o.fresh, "fresh", false, "replace RocketMQ's results")
	only := flag.String("only", "", "regular expression for the names of programs")
	seed := flag.Uint64("seed", 1, "seed of the first random program")
	count := flag.Uint64("random", 16, "number of random programs")
	flag.Parse()

	chosen, err := regexp.Compile(*only)
	if err != nil {
		log.Fatalf("--only: %v", err)
	}
	programs := slices.Concat(situations(), differences(), resetPrograms())
	for i := range *count {
		programs = append(programs, randomProgram(*seed+i))
	}
	programs = slices.DeleteFunc(programs, func(p program) bool { return !chosen.MatchString(p.name) })
	chosenOutages := slices.DeleteFunc(slices.Clone(outages),
		func(o outage) bool { return !chosen.MatchString(o.name) })
	if len(programs)+len(chosenOutages) == 0 {
		log.Fatalf("no program's name matches %s", *only)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if len(programs) > 0 {
		err = runAll(ctx, o, programs)
	}
	for _, one := range chosenOutages {
		err = errors.Join(err, one.compare(ctx, o))
	}
	if err != nil {
		log.Fatal(err)
	}
}

// runAll starts the servers, runs the programs and prints each verdict as soon as it is known.
func runAll(ctx context.Context, o options, programs []program) error {
	s := &servers{options: o}
	defer s.stop()
	unknown := slices.ContainsFunc(programs, func(p program) bool { return !p.alone && o.kept(p) == nil })
	if err := s.start(ctx, unknown); err != nil {
		return err
	}
	verdicts := make(chan verdict)
	go func() {
		for phase := range phases {
			var running sync.WaitGroup
			places := make(chan struct{}, sideBySide)
			for _, p := range programs {
				if p.phase() == phase {
					places <- struct{}{}
					running.Go(func() {
						verdicts <- s.compare(p)
						<-places
					})
					time.Sleep(3 * time.Second) // starting clients is most of the work
				}
			}
			running.Wait()
		}
	}()
	failed := 0
	for range programs {
		select {
		case v := <-verdicts:
			if fmt.Print(v); len(v.faults) > 0 {
				failed++
			}
		case <-ctx.Done():
			return errors.New("interrupted")
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d programs failed", failed, len(programs))
	}
	fmt.Println("all", len(programs), "programs passed")
	return nil
}

// compare runs a program here and, unless its result is kept, at the same time on RocketMQ.
func (s *servers) compare(p program) verdict {
	var running sync.WaitGroup
	there := s.kept(p)
	if there == nil && !p.alone {
		running.Go(func() {
			there = execute(p, s.there, s.jvms, s.work)
			s.keep(p, there)
		})
	}
	system := s.here
	if p.cold {
		system = s.cold
	}
	here := execute(p, system, s.jvms, s.work)
	running.Wait()
	return judge(p, here, there)
}
