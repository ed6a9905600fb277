package tier

import (
	"context"
	"errors"
	"testing"
	"time"

	"raftmq/fsm/command"
)

// verifier returns the Verifier of a leader. A test makes its rounds itself, or calls Run.
func (a *archive) verifier() *Verifier {
	return &Verifier{
		Inspector:  NewInspector(a.watched, a.Tables),
		Commit:     a.commit,
		GiveUp:     func(ctx context.Context, drop command.TierDrop) error { return a.commit(ctx, drop) },
		Generation: func(context.Context, int64) (string, error) { return a.generation(), nil },
		Every:      time.Minute,
		Logger:     a.log.logger(),
		faults:     map[string]Fault{},
	}
}

func (a *archive) wantFindings(v *Verifier, want Findings) {
	a.t.Helper()
	if got := v.Findings(); got != want {
		a.t.Errorf("the findings are %+v, want %+v", got, want)
	}
}

func TestAStepCountsItsBytesAndEndsWhenItHasEnough(t *testing.T) {
	withArchive(t, func(a *archive) {
		first, second := a.move(queueT), a.move(queueT)
		step, err := a.verifier().Step(a.t.Context(), Cursor{})
		if want := first.ObjectBytes + second.ObjectBytes; err != nil || step.Objects != 4 || step.Bytes != want {
			a.t.Errorf("the step is %+v, %v, want 4 objects of %d bytes", step, err, want)
		}
		for bytes, want := range map[int64]bool{stepBytes - 1: false, stepBytes: true} {
			if step.Bytes = bytes; step.full() != want {
				a.t.Errorf("a step of %d bytes is full: %t", bytes, !want)
			}
		}
	})
}

func TestASurveyRestsInProportionToItsWork(t *testing.T) {
	withArchive(t, func(a *archive) {
		v, r := a.verifier(), &round{}
		wantLists := func(after time.Duration, want int) {
			a.t.Helper()
			time.Sleep(after)
			a.must(v.survey(a.t.Context(), r))
			if got := len(a.watched.lists.take()); got != want {
				a.t.Errorf("the survey has made %d lists, want %d", got, want)
			}
		}
		wantLists(0, 0)
		a.move(queueT)
		wantLists(0, 1) // It takes one latency.
		wantLists((surveyShare-1)*latency-time.Millisecond, 0)
		wantLists(time.Millisecond, 1)
	})
}

func TestAFindingStaysUntilItsObjectIsBackOrGivenUp(t *testing.T) {
	withArchive(t, func(a *archive) {
		v, ctx, name := a.verifier(), a.t.Context(), a.dataName(a.move(queueT))
		intact, missing := a.bucket.objects[name], Findings{1, Fault{name, "is missing", true}}
		lose := func() {
			a.remove(name)
			a.must(v.survey(ctx, &round{}))
			a.wantFindings(v, missing)
		}
		lose()
		a.must(v.recheck(ctx))
		a.wantFindings(v, missing)
		a.must(a.bucket.Put(ctx, name, intact))
		a.bucket.away.Store(true)
		if err := v.recheck(ctx); !errors.Is(err, errAway) {
			a.t.Errorf("during an outage, the result is %v", err)
		}
		a.wantFindings(v, missing)
		a.bucket.away.Store(false)
		a.must(v.recheck(ctx))
		a.wantFindings(v, Findings{})
		lose()
		_, err := v.AcceptLoss(ctx, []string{name}, false)
		a.must(err)
		a.wantFindings(v, Findings{})
	})
}

func TestTheBackgroundCheckLeavesAPlaceWhereItFails(t *testing.T) {
	withArchive(t, func(a *archive) {
		a.move(queueT)
		a.bucket.away.Store(true)
		r := &round{cursor: &Cursor{}}
		if err := a.verifier().readOn(a.t.Context(), r); !errors.Is(err, errAway) || r.cursor != nil {
			a.t.Errorf("the result is %v, and the check continues at %+v", err, r.cursor)
		}
	})
}

func TestTheBackgroundCheckLogsOutagesAndFaultsButNotItsEnd(t *testing.T) {
	withArchive(t, func(a *archive) {
		v, name := a.verifier(), a.dataName(a.move(queueT))
		ctx, cancel := context.WithCancel(a.t.Context())
		go v.Run(ctx)
		time.Sleep(v.Every / 2)
		a.wantLog()
		a.bucket.away.Store(true)
		time.Sleep(v.Every)
		a.wantLog("could not check the objects")
		a.bucket.away.Store(false)
		a.remove(name)
		time.Sleep(v.Every)
		a.wantLog(name + " is missing")
		a.bucket.hangs.Store(true)
		time.Sleep(v.Every)
		cancel()
		settle()
		a.wantLog(name + " is missing")
	})
}
