package directory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"raftmq/fsm/clusterid"
	"raftmq/fsm/command"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	// answerTime is how long another leader may take to answer, beyond the time for which it may hold the request.
	answerTime = 3 * time.Second
	// firstPause and longestPause are between two attempts to reach a group.
	firstPause, longestPause = 50 * time.Millisecond, 500 * time.Millisecond
	// warnAfter is longer than an election.
	warnAfter = 10 * time.Second
	// refreshTime is how long Refresh holds up a consumer, and refreshPause is between two of its questions.
	refreshTime, refreshPause = 200 * time.Millisecond, 10 * time.Millisecond
)

// others lists the groups that this one copies. The home group is among them also if it has forgotten its list.
func (e *Exchange) others() []string {
	names := e.cfg.Tables.Directory().Names()
	if !slices.Contains(names, e.cfg.Home) {
		names = append(names, e.cfg.Home)
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == e.cfg.Own })
}

// Run is a leader's loop. It keeps the copies of all other groups' listings up to date until ctx ends.
func (e *Exchange) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	running := map[string]context.CancelFunc{}
	for {
		names := e.others()
		for name, stop := range running {
			if !slices.Contains(names, name) {
				stop()
				delete(running, name)
			}
		}
		for _, name := range names {
			if running[name] == nil {
				following, stop := context.WithCancel(ctx)
				running[name] = stop
				wg.Go(func() { e.follow(following, name) })
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-e.list:
		}
	}
}

// follow copies one group's listing until ctx ends.
func (e *Exchange) follow(ctx context.Context, name string) {
	defer e.ages.Delete(name)
	pause, warned, wait := firstPause, false, false
	for failing := (time.Time{}); ctx.Err() == nil; {
		_, err := e.copyOnce(ctx, name, wait, e.cfg.Commit)
		if err == nil && name == e.cfg.Home {
			err = e.stayListed(ctx)
		}
		if wait = err == nil; wait {
			if e.ages.Delete(name); warned {
				e.cfg.Logger.Info("a broker group answers again", "broker-group", name)
			}
			pause, warned, failing = firstPause, false, time.Time{}
			continue
		}
		if failing.IsZero() {
			failing = time.Now()
			e.ages.Store(name, failing)
		} else if !warned && time.Since(failing) > warnAfter && ctx.Err() == nil {
			warned = true
			e.cfg.Logger.Warn("a broker group does not answer; the copy of its topics may be outdated",
				"broker-group", name, "error", err)
		}
		e.cfg.Leaders.Router(name).Pause(ctx, pause)
		pause = min(2*pause, longestPause)
	}
}

// copyOnce asks a group for what differs, and commits that. same reports that nothing did.
func (e *Exchange) copyOnce(ctx context.Context, name string, wait bool, commit command.Commit) (same bool, err error) {
	limit := answerTime
	if wait {
		limit += holdPoll
	}
	asking, cancel := client.WithPatience(ctx, limit)
	defer cancel()
	directory := e.cfg.Tables.Directory()
	have, asked := directory.Copy(name), time.Now()
	var d differences
	if err := ask(asking, e, name, remoting.RequestListing, poll{e.cfg.Own, name, sumsOf(have), wait}, &d); err != nil {
		return false, err
	}
	switch entry, listed := directory.Entry(name); {
	case listed && !clusterid.Related(d.ID, entry.ID):
		return false, fmt.Errorf("its leader has the id %s, and the cluster's list has %s", d.ID, entry.ID)
	case clusterid.Succeeds(have.Head.ID, d.ID): // Newer-Generation-Wins
		return false, fmt.Errorf("its leader belongs to generation %s, which %s has replaced", d.ID, have.Head.ID)
	case d.none():
		e.heard.note(name, asked)
		return true, nil
	}
	d.BrokerGroup, d.Home, d.Joined = name, name == e.cfg.Home, false
	if err = commit(ctx, d.ListingCopy); err == nil && !d.full() {
		e.heard.note(name, asked)
	}
	return false, err
}

// hearings has for each group the latest time up to which the copy is known to have all changes.
type hearings struct {
	mu sync.Mutex
	at map[string]time.Time
}

func (h *hearings) note(name string, at time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if at.After(h.at[name]) {
		h.at[name] = at
	}
}

func (h *hearings) last(name string) time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.at[name]
}

// Unheard returns for how long this leader may have missed changes of a group's listing. A request that waits proves
// nothing, because its answer may be lost. It is the longest Duration if this node has never heard the group.
func (e *Exchange) Unheard(name string) time.Duration { return time.Since(e.heard.last(name)) }

var errNotCopied = errors.New("the listing has changed")

// Refresh makes Unheard short for those of some groups that answer at once. It does not wait for one that is known to
// be silent (Groups-Fail-Alone).
func (e *Exchange) Refresh(ctx context.Context, names []string) {
	ctx, cancel := context.WithTimeout(ctx, refreshTime)
	defer cancel()
	// Only follow commits, so that no older answer overtakes a newer one.
	leave := func(context.Context, ...command.Change) error { return errNotCopied }
	began := time.Now()
	var wg sync.WaitGroup
	for _, name := range names {
		if _, silent := e.ages.Load(name); silent {
			continue
		}
		wg.Go(func() {
			for e.heard.last(name).Before(began) {
				if _, err := e.copyOnce(ctx, name, false, leave); err != errNotCopied || ctx.Err() != nil {
					return
				}
				time.Sleep(refreshPause)
			}
		})
	}
	wg.Wait()
}

// Silences returns for how long this node has failed to copy each group that it cannot copy now. Only a leader tries.
func (e *Exchange) Silences() map[string]time.Duration {
	silences := map[string]time.Duration{}
	for name, last := range e.ages.Range {
		silences[name.(string)] = time.Since(last.(time.Time))
	}
	return silences
}
