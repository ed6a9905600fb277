// Command moving runs one part of scripts/test-moving with one release of RocketMQ. That script gives it a network
// namespace without a way out, because RocketMQ's servers listen on every address.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"raftmq/jepsen/cluster"
)

// patience bounds each wait for a condition. The machine may be very busy.
const patience = 6 * time.Minute

var parts = map[string]func(*site){
	"fakes":   (*site).fakes,
	"names":   (*site).names,
	"guide":   (*site).guide,
	"masters": (*site).masters,
	"dledger": (*site).dledger,
	"secure":  (*site).secure,
	"rounds":  (*site).rounds,
}

// site has the servers and the applications of a run.
type site struct {
	version, work, raftmq, serverJars, clientJars, guidePath string
	roundCount                                               int

	ctx     context.Context
	network cluster.Network
	nodes   *cluster.Cluster
	host    host
	apps    applications
	ledger  *ledger
	// env has further variables for raftmq's commands.
	env []string

	failed atomic.Bool
	mu     sync.Mutex // guards ends
	ends   []func()
}

func main() {
	s := &site{ctx: context.Background(), ledger: newLedger()}
	part := flag.String("part", "", "the part to run")
	flag.StringVar(&s.version, "version", "", "the release of RocketMQ")
	flag.StringVar(&s.work, "work", "", "a new folder for stores and logs")
	flag.StringVar(&s.raftmq, "raftmq", "", "the raftmq binary")
	flag.StringVar(&s.serverJars, "rocketmq", "", "the class path of RocketMQ's servers")
	flag.StringVar(&s.clientJars, "clients", "", "the class path of the applications")
	flag.StringVar(&s.guidePath, "guide", "", "docs/getting-started/migration.md")
	flag.IntVar(&s.roundCount, "rounds", 5, "the number of moves there and back")
	flag.Parse()
	log.SetFlags(log.Ltime | log.Lmsgprefix)
	log.SetPrefix(*part + " " + s.version + ": ")
	if parts[*part] == nil {
		log.Fatal("run this program with scripts/test-moving")
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() { s.must(fmt.Errorf("%v", <-signals)) }()
	s.must(os.Mkdir(s.work, 0o755))
	s.must(os.Chdir(s.work))
	var err error
	s.network, err = cluster.NewNamespaces(3)
	s.must(err)
	parts[*part](s)
	if s.apps.commands != nil {
		s.judge()
	}
	s.exit()
}

func (s *site) isVersion5() bool { return s.version >= "5" }

func (s *site) atEnd(end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ends = append(s.ends, end)
}

func (s *site) exit() {
	s.mu.Lock() // It stays locked, so only one goroutine ends the run.
	for _, end := range slices.Backward(s.ends) {
		end()
	}
	if s.failed.Load() {
		log.Fatal("FAILED")
	}
	log.Print("passed")
	os.Exit(0)
}

// expect fails the run unless ok is true, but lets it go on.
func (s *site) expect(ok bool, format string, args ...any) {
	if !ok {
		s.failed.Store(true)
		log.Printf("WRONG: "+format, args...)
	}
}

func (s *site) must(err error) {
	if err != nil {
		s.expect(false, "%v", err)
		s.exit()
	}
}

// await waits until a function returns nil.
func (s *site) await(try func() error) { s.must(within(patience, try)) }

func within(limit time.Duration, try func() error) error {
	for began := time.Now(); ; time.Sleep(time.Second) {
		if err := try(); err == nil || time.Since(began) > limit {
			return err
		}
	}
}

// unless returns an error if ok is false.
func unless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}
