// Command pairs tests the invariant Gateway-Never-Worse. The same stock clients make the same sends directly and
// through a gateway, at the same time and under the same trouble. It fails if the gateway's clients fail more sends,
// or miss a message that the direct clients get. scripts/bench gateway pairs runs it. It needs root and Java.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

// options are the flags.
type options struct {
	binary, gatewayBinary, root string
	java                        []string
	troubles                    []trouble
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "pairs:", err)
		os.Exit(1)
	}
}

func readFlags() (o options, err error) {
	var all []string
	for _, t := range troubles {
		all = append(all, t.name)
	}
	flag.StringVar(&o.binary, "binary", "", "raftmq `executable`")
	flag.StringVar(&o.gatewayBinary, "gateway-binary", "", "`executable` of the gateway (default --binary)")
	flag.StringVar(&o.root, "root", "..", "`folder` of the repository")
	java := flag.String("java", "4.9.4,5.3.3", "`versions` of the Java client")
	chosen := flag.String("troubles", strings.Join(all, ","), "`names` of the troubles")
	flag.Parse()
	o.gatewayBinary, o.java = cmp.Or(o.gatewayBinary, o.binary), strings.Split(*java, ",")
	names := strings.Split(*chosen, ",")
	o.troubles = slices.DeleteFunc(slices.Clone(troubles), func(t trouble) bool {
		return !slices.Contains(names, t.name)
	})
	if len(o.troubles) != len(names) {
		return o, fmt.Errorf("--troubles %s: allowed are %s", *chosen, strings.Join(all, ", "))
	}
	return o, nil
}

func run() error {
	o, err := readFlags()
	if err != nil {
		return err
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if dir := os.Getenv(folderVariable); dir != "" {
		return compareAll(ctx, &site{options: o, dir: dir})
	}
	dir, err := os.MkdirTemp("", "raftmq-pairs-")
	if err != nil {
		return err
	}
	if err := o.linkJars(ctx, dir); err != nil {
		return err
	}
	if err := runIsolated(ctx, dir); err != nil {
		return fmt.Errorf("%w; the logs are in %s", err, dir)
	}
	return os.RemoveAll(dir)
}

func compareAll(ctx context.Context, s *site) (err error) {
	if err := s.start(ctx); err != nil {
		return err
	}
	for _, t := range s.troubles {
		err = errors.Join(err, s.compare(ctx, t))
	}
	return errors.Join(err, ctx.Err())
}

// sleep waits for a time, and returns false if ctx has ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// await reports whether a condition has become true within a time.
func await(ctx context.Context, limit time.Duration, condition func() bool) bool {
	for began := time.Now(); !condition(); {
		if time.Since(began) > limit || !sleep(ctx, 100*time.Millisecond) {
			return false
		}
	}
	return true
}
