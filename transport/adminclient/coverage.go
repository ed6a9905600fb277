package adminclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/transport/api"
	"raftmq/transport/client"
)

const (
	// downPause is how long a broker group is silent before each question whether the cluster has declared it down.
	downPause = 500 * time.Millisecond
	// reservedTime is the most time before a deadline that is kept for the broker groups that respond.
	reservedTime = 2 * time.Second
)

// Coverage lets reads leave out the broker groups that are down, and records which broker groups they have left out.
// Its owner must show Missing or Explain with the result (All-Or-Aloud), and must plan no change from that result.
// A Coverage serves one command or one HTTP request. The zero value is ready, and it is safe for concurrent use.
type Coverage struct {
	// Persist waits for a broker group until shortly before the deadline, even if the cluster has declared it down.
	Persist bool

	mu       sync.Mutex      // guards what follows
	responds map[string]bool // has the broker groups that were probed
	missing  []string
}

type coverageKey struct{}

// Allow returns a context whose reads may be partial.
func (c *Coverage) Allow(ctx context.Context) context.Context {
	return context.WithValue(ctx, coverageKey{}, c)
}

// Missing returns the sorted names of the broker groups that a read has needed and left out.
func (c *Coverage) Missing() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.missing)
}

// IsPartial reports whether a read with this context has left out a broker group.
func IsPartial(ctx context.Context) bool {
	c, allowed := ctx.Value(coverageKey{}).(*Coverage)
	return allowed && len(c.Missing()) > 0
}

// Explain returns err if no broker group is missing. Otherwise it returns an error that names the missing broker
// groups, even if err is nil. That error never claims that something does not exist.
func (c *Coverage) Explain(err error) error {
	missing := missingError(c.Missing())
	switch {
	case len(missing) == 0, errors.As(err, new(missingError)):
		return err
	case err == nil:
		return fmt.Errorf("the result is incomplete: %w", missing)
	case errors.As(err, new(*NotFound)), errors.Is(err, ErrNoQueue), errors.Is(err, ErrNoLiteTopic), lacksGroup(err),
		errors.Is(err, ErrNoMessage) && !errors.Is(err, ErrNeedTopic):
		return fmt.Errorf("%w, and nothing was found in the other broker groups", missing)
	}
	return fmt.Errorf("%w; %w", err, missing)
}

// missingError names the broker groups that were left out.
type missingError []string

func (e missingError) Error() string {
	if len(e) == 1 {
		return "broker group " + e[0] + " does not answer"
	}
	return "broker groups " + strings.Join(e, ", ") + " do not answer"
}

func (missingError) Unwrap() error { return client.ErrNoLeader }

// covered returns those of some broker groups that a read asks. Without a Coverage, it returns all of them. It fails
// if no broker group is left.
func (a *Client) covered(ctx context.Context, brokers []string) ([]string, error) {
	c, partial := ctx.Value(coverageKey{}).(*Coverage)
	if !partial {
		return brokers, nil
	}
	down := make([]bool, len(brokers))
	_ = each(brokers, func(i int, broker string) error {
		down[i] = a.leavesOut(ctx, broker)
		return nil
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	var serving []string
	for i, broker := range brokers {
		if down[i] {
			c.missing = union(c.missing, []string{broker})
		} else {
			serving = append(serving, broker)
		}
	}
	if len(serving) == 0 {
		return nil, missingError(brokers)
	}
	return serving, nil
}

// allCovered is covered for all broker groups of the cluster.
func (a *Client) allCovered(ctx context.Context) ([]string, error) {
	return a.holders(ctx, "")
}

// leavesOut reports whether the reads of a context do without a broker group. The result is kept, so that all pages
// and all parts of a result cover the same broker groups.
func (a *Client) leavesOut(ctx context.Context, broker string) bool {
	c, partial := ctx.Value(coverageKey{}).(*Coverage)
	if !partial || !a.cluster.Several() {
		return false
	}
	c.mu.Lock()
	responds, probed := c.responds[broker]
	c.mu.Unlock()
	if probed {
		return !responds
	}
	responds = a.awaitResponse(ctx, broker, c.Persist)
	if ctx.Err() != nil { // The caller's own request fails for that reason.
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.responds == nil {
		c.responds = map[string]bool{}
	}
	c.responds[broker] = responds
	return !responds
}

// awaitResponse reports whether the leader of a broker group responds. It outlasts an election and a slow link, and
// gives up only shortly before the deadline, or when the cluster has declared the broker group down.
func (a *Client) awaitResponse(ctx context.Context, broker string, persist bool) bool {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	if _, limited := client.Expiry(ctx); limited {
		watching.Go(func() {
			awaitReservedTime(ctx)
			giveUp()
		})
	}
	if !persist {
		watching.Go(func() {
			a.awaitDown(ctx, broker)
			giveUp()
		})
	}
	err := Operate(ctx, a, broker, api.GetPlacement, api.PlacementRequest{}, nil)
	return err == nil || ctx.Err() == nil // A refusal is a response too.
}

// awaitReservedTime returns shortly before a context with a time limit expires, or when that context ends.
func awaitReservedTime(ctx context.Context) {
	expiry, _ := client.Expiry(ctx)
	reserved := min(time.Until(expiry)/4, reservedTime)
	for time.Until(expiry) > reserved {
		if err := pause(ctx, time.Until(expiry)-reserved); err != nil {
			return
		}
		expiry, _ = client.Expiry(ctx)
	}
}

// awaitDown returns when the cluster has declared a broker group down, or when ctx ends.
func (a *Client) awaitDown(ctx context.Context, broker string) {
	for pause(ctx, downPause) == nil {
		p, err := a.Placement(ctx, "")
		if err != nil {
			continue
		}
		if g := p.Group(broker); g != nil && g.Down {
			return
		}
	}
}
