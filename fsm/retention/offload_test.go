package retention

import (
	"context"
	"errors"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"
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

// tieredTables returns the tables of a cluster with tiered storage.
func tieredTables(t *testing.T) *metadata.Tables {
	tables := metadata.New()
	on := tieredSetting("true")
	if err := errors.Join(tables.PutSettings(messagingtest.Settings()),
		tables.RaiseLevel(command.Raise{Level: command.LevelTier}), tables.PutKV(on)); err != nil {
		t.Fatal(err)
	}
	return tables
}

func TestFullFollowersMoveOneSegmentInARound(t *testing.T) {
	tables := tieredTables(t)
	for name, c := range map[string]struct {
		usedPercent         int64
		peersFull, cleaning bool
		want                int64
	}{
		"room everywhere":              {75, false, false, 0},
		"full followers":               {10, true, false, 1},
		"files that are being removed": {10, true, true, 0},
		"a leader above its ratio too": {78, true, false, 3},
	} {
		f := &fakeStore{ages: hours(repeat(1, 9)...), space: used(c.usedPercent), cleaning: c.cleaning, now: time.Now}
		l := newLoop(Config{Store: f, Tables: tables, PeersFull: func() bool { return c.peersFull }})
		l.cfg.Offload = func(_ context.Context, from int64, terms command.Terms) (*command.Offload, error) {
			if terms.Expired {
				t.Errorf("with %s, the young segment at %d counts as expired", name, from)
			}
			return &command.Offload{From: from}, nil
		}
		l.cfg.Commit = func(_ context.Context, changes ...command.Change) error {
			f.low = changes[0].(command.LogTrim).MinOffset
			return nil
		}
		l.offloadDue(t.Context())
		if f.low != c.want*segment || l.Stalled() != nil {
			t.Errorf("with %s, %d segments have moved, want %d: %+v", name, f.low/segment, c.want, l.Stalled())
		}
	}
}

var errFailed = errors.New("it has failed")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func tieredSetting(value string) command.KVPut {
	return command.KVPut{Namespace: metadata.SettingsNamespace, Key: metadata.TieredStorageSetting, Value: value}
}

// addRow records that parts of a topic have moved to the bucket. It trims no store.
func addRow(
	t *testing.T, tables *metadata.Tables, row command.TieredSegment, topic string, parts ...command.QueuePart,
) {
	t.Helper()
	settings, _ := tables.Settings()
	o := &command.Offload{From: row.From, Segment: &row, Kept: map[string][]command.QueuePart{topic: parts}}
	o.Terms.Settings = tables.ChangedSettings()
	end := row.From + settings.SegmentSize
	must(t, tables.Offload(command.LogTrim{MinOffset: end, Offload: o}, row.From, end+1))
}
