// Command losses is the proof of the continuous backup that scripts/test-backups runs. In each run three nodes back up
// under load, and are all killed and wiped at a random moment. A new cluster is restored from the bucket, and is held
// against what the clients were told. Every fourth run returns from a volume snapshot instead. A stock consumer keeps
// running all the time, and must get all that is acknowledged afterwards.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"raftmq/jepsen/workload"
)

const (
	interval = 10 * time.Second
	// allowedLoss is how long before the end a missing message may have been acknowledged.
	allowedLoss = 15 * time.Second
)

// Faults that can be planted, to see that a run fails.
const (
	plantOldPoint = "old-point" // the first point with messages is restored in place of the newest
	plantSkip     = "skip"      // the restored group is moved past messages that it has not consumed
)

type options struct {
	binary, dir, place, plant string
	bucketFlags               []string
	rate                      int
}

func main() {
	var o options
	flag.StringVar(&o.binary, "binary", "bin/raftmq", "the server")
	flag.StringVar(&o.dir, "dir", "", "folder for the runs; those that pass are deleted")
	flag.StringVar(&o.place, "place", "", "folder or s3://NAME/PREFIX, below which each run has its backup")
	flag.StringVar(&o.plant, "plant", "", "fault to plant: "+plantOldPoint+" or "+plantSkip)
	flag.IntVar(&o.rate, "rate", 1000, "messages per second to a second topic, so that there is more to upload")
	runs := flag.Int("runs", 100, "number of runs")
	parallel := flag.Int("parallel", 5, "runs at a time")
	flag.Parse()
	if o.bucketFlags = flag.Args(); o.dir == "" || o.place == "" || min(*runs, *parallel, o.rate) < 1 {
		fmt.Fprintln(os.Stderr, "usage: losses -dir DIR -place PLACE [flags] -- [flags of the server for the bucket]")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := runAll(ctx, &o, *runs, *parallel); err != nil {
		fmt.Fprintln(os.Stderr, "losses:", err)
		os.Exit(1)
	}
}

func runAll(ctx context.Context, o *options, runs, parallel int) error {
	if err := workload.StockLog(filepath.Join(o.dir, "stock-client.log")); err != nil {
		return err
	}
	var mu sync.Mutex
	var windows []time.Duration
	var wg sync.WaitGroup
	passed, slots := 0, make(chan struct{}, parallel)
	for i := 1; i <= runs && ctx.Err() == nil; i++ {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			name := fmt.Sprint("run", i)
			// The load lasts longer than the allowed loss, and its end is spread over two whole intervals.
			length := allowedLoss + time.Second + rand.N(2*interval)
			r := &run{options: o, name: name, failover: i%4 == 0, rollBack: i%4 == 2, length: length}
			if o.plant == plantOldPoint {
				r.length += 2 * interval
			}
			v, err := r.run(ctx)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				fmt.Printf("%s, failover %t, rollback %t, %d MB restored: %v\n", name, r.failover, r.rollBack,
					r.restored/1e6, v)
				windows = append(windows, v.window)
				if len(v.problems) > 0 {
					err = errors.New(strings.Join(v.problems, "\n  "))
				}
			}
			if err != nil {
				fmt.Printf("%s FAILED: %v\n", name, err)
				return
			}
			passed++
			_ = os.RemoveAll(filepath.Join(o.dir, name))
		})
	}
	wg.Wait()
	if slices.Sort(windows); len(windows) > 0 {
		fmt.Printf("%d of %d runs passed; missing were %.1f s in the median and %.1f s at most\n", passed, runs,
			windows[len(windows)/2].Seconds(), windows[len(windows)-1].Seconds())
	}
	if passed < runs {
		return fmt.Errorf("%d of %d runs have not passed; their logs are in %s", runs-passed, runs, o.dir)
	}
	return nil
}
