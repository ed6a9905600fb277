package retention

import (
	"context"
	"errors"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/queues"
)

func TestAnOffloadWaitsAfterAFailureUnlessOnlyTheCountFailsOnAFullDisk(t *testing.T) {
	failure := queues.ErrNotYet
	for name, c := range map[string]struct {
		usedPercent               int64
		save, upload, count, want error
	}{
		"no failure":                  {usedPercent: 10},
		"no count":                    {usedPercent: 10, count: failure, want: failure},
		"no count on a full disk":     {usedPercent: 80, count: failure},
		"no upload on a full disk":    {usedPercent: 80, upload: failure, want: failure},
		"held records on a full disk": {usedPercent: 80, save: failure, want: failure},
	} {
		var trims []int64
		f := &fakeStore{ages: hours(100, 1), space: used(c.usedPercent), now: time.Now}
		l := newLoop(Config{Store: f, Commit: collect(t, &trims)})
		l.limits = l.cfg.Current()
		if c.save != nil {
			save := func(context.Context, int64) (int64, error) { return 0, c.save }
			l.cfg.Holders = []Holder{{Name: "timer messages", Save: save}}
		}
		l.cfg.Offload = func(context.Context, int64, command.Terms) (*command.Offload, error) {
			return &command.Offload{Dropped: map[string][]command.QueuePart{"T": nil}}, c.upload
		}
		l.cfg.Unread = func(_, _, _ int64) ([]command.Loss, error) { return nil, c.count }
		err := l.offloadOldest(t.Context(), 0, command.Terms{Expired: true})
		if !errors.Is(err, c.want) || (len(trims) > 0) != (c.want == nil) {
			t.Errorf("%s: the log is trimmed to %v with the error %v, want the error %v", name, trims, err, c.want)
		}
	}
}
