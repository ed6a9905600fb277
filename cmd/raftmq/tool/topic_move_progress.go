package tool

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/transport/adminclient/migration"
)

// moveLook is how often a move that waits reads both sides.
const moveLook = 2 * time.Second

// carryOut advances all moves until each is done or has been given up.
func (r *migrationRun) carryOut(ctx context.Context) error {
	for _, line := range byTopics(r.moves, (*migration.Topic).Differences) {
		r.Note("note: %s", result.Printable(line, false))
	}
	active := slices.Clone(r.moves)
	worked := map[string]time.Time{}
	for _, t := range active {
		worked[t.Name] = time.Now()
	}
	var said []string
	var saidAt time.Time
	for len(active) > 0 {
		began := time.Now()
		r.advance(ctx, active)
		if ctx.Err() != nil {
			break
		}
		active = slices.DeleteFunc(active, func(t *migration.Topic) bool {
			if t.Err == nil {
				worked[t.Name] = time.Now()
			}
			return r.hasEnded(t, time.Since(worked[t.Name]))
		})
		lines := byTopics(active, r.progress)
		if len(lines) > 0 && !slices.Equal(lines, said) && time.Since(saidAt) >= pauseNote {
			r.Note("%s", result.Printable(strings.Join(lines, "\n"), true))
			said = lines
			saidAt = time.Now()
		}
		if len(active) > 0 && !slices.ContainsFunc(active, canGoOn) {
			cli.Sleep(ctx, max(moveLook, min(time.Since(began), pauseNote))) // A slow broker gets more rest.
		}
	}
	return r.report(ctx)
}

func (r *migrationRun) advance(ctx context.Context, moves []*migration.Topic) {
	if r.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.timeout)
		defer cancel()
	}
	r.migration.Advance(ctx, moves)
}

func canGoOn(t *migration.Topic) bool { return t.WaitsFor == "" && t.Err == nil }

// hasEnded reports whether the command does no more for a topic. failing is the time since its last good step.
func (r *migrationRun) hasEnded(t *migration.Topic, failing time.Duration) bool {
	switch {
	case t.Stage == migration.StageDone, t.HasFailed():
		return true
	case t.Err != nil:
		return r.timeout > 0 && failing >= r.timeout
	}
	return t.Stalled && !t.Paused() && time.Since(t.Since) > r.flags.options.Wait
}

// sendsOf says where a topic takes sends now.
func (r *migrationRun) sendsOf(t *migration.Topic) string {
	switch {
	case t.Paused():
		return "sends are paused"
	case t.Stage >= migration.StageDrain:
		return "sends go to " + strings.Join(r.flags.options.On, ", ")
	case t.Stage == migration.StageOpen:
		return "sends are being switched"
	}
	return "sends go on as before"
}

func (r *migrationRun) progress(t *migration.Topic) []string {
	switch {
	case t.Err != nil:
		return []string{fmt.Sprintf("%s; trying again: %v", r.sendsOf(t), t.Err)}
	case t.WaitsFor != "":
		return []string{r.sendsOf(t) + "; waiting for " + t.WaitsFor}
	}
	return nil
}

// report prints the topics that have moved, and returns the other topics as an error.
func (r *migrationRun) report(ctx context.Context) error {
	moved, unfinished := []string{}, []string{}
	lines := byTopics(r.moves, func(t *migration.Topic) []string {
		if t.Stage == migration.StageDone {
			moved = append(moved, t.Name)
			return nil
		}
		unfinished = append(unfinished, t.Name)
		switch {
		case ctx.Err() != nil:
			return []string{fmt.Sprintf("%s; %v", r.sendsOf(t), errInterrupted)}
		case t.Err != nil && !t.Paused():
			return []string{t.Err.Error()}
		case t.Err != nil:
			return []string{fmt.Sprintf("%s; %v", r.sendsOf(t), t.Err)}
		}
		return r.progress(t)
	})
	on := r.flags.options.On
	result.Set(r.out, result.Fields{"on": on, "moved": moved, "unfinished": unfinished})
	if len(moved) > 0 {
		if _, err := fmt.Fprintf(r.out, "%s: moved to %s\n", someTopics(moved), strings.Join(on, ", ")); err != nil {
			return err
		}
	}
	if len(unfinished) == 0 {
		return nil
	}
	lines = append(lines, "repeat the command to continue, or name the former brokers in --on to go back")
	if slices.ContainsFunc(r.moves, (*migration.Topic).Paused) {
		lines = append(lines, "a paused topic takes no sends until then; --now instead of --pause opens it at once")
	}
	return errors.New("the move is not complete:\n" + strings.Join(lines, "\n"))
}
