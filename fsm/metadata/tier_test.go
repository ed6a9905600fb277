package metadata

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

type partsByTopic = map[string][]command.QueuePart

// tieredTables has the offsets [2, 10) of queue T/0 in the bucket, from the first segment.
func tieredTables(t *testing.T) *Tables {
	tables := New()
	mustChange(t, tables, testSettings, command.Raise{Level: command.LevelTier}, topicOf("T", 2))
	mustChange(t, tables, tables.SettingChanges(TieredStorageSetting, "true")...)
	mustOffload(t, tables, 0, partsByTopic{"T": {{From: 2, To: 10, LastMillis: 5, Bytes: 800}}}, nil)
	return tables
}

// offloadOf returns the trim of an expired segment.
func offloadOf(tables *Tables, segment int64, kept, dropped partsByTopic) command.LogTrim {
	o := &command.Offload{From: segment * testSettings.SegmentSize, Kept: kept, Dropped: dropped}
	o.Terms = command.Terms{Expired: true, Settings: tables.ChangedSettings()}
	if kept != nil {
		o.Segment = &command.TieredSegment{From: o.From}
	}
	return command.LogTrim{MinOffset: o.From + testSettings.SegmentSize, Offload: o}
}

func mustOffload(t *testing.T, tables *Tables, segment int64, kept, dropped partsByTopic) {
	t.Helper()
	trim := offloadOf(tables, segment, kept, dropped)
	if err := tables.Offload(trim, trim.Offload.From, trim.MinOffset+1); err != nil {
		t.Fatal(err)
	}
}

func TestAnOffloadThatDoesNotFitChangesNothing(t *testing.T) {
	size := testSettings.SegmentSize
	for name, spoil := range map[string]func(*command.LogTrim){
		"no record":             func(c *command.LogTrim) { c.Offload = nil },
		"two segments":          func(c *command.LogTrim) { c.MinOffset += size },
		"an earlier segment":    func(c *command.LogTrim) { c.Offload.From, c.Offload.Segment.From = 0, 0 },
		"no row":                func(c *command.LogTrim) { c.Offload.Segment = nil },
		"an empty row":          func(c *command.LogTrim) { c.Offload.Kept = nil },
		"another segment's row": func(c *command.LogTrim) { c.Offload.Segment.From = 0 },
		"other settings":        func(c *command.LogTrim) { c.Offload.Terms.Settings = nil },
		"a repeated message":    func(c *command.LogTrim) { c.Offload.Kept["T"][0].From-- },
		"a skipped message":     func(c *command.LogTrim) { c.Offload.Kept["T"][0].From++ },
		"a dropped transaction": func(c *command.LogTrim) { c.Offload.Dropped = partsByTopic{record.HalfTopic: nil} },
	} {
		tables := tieredTables(t)
		before, trim := tables.Tier(), offloadOf(tables, 1, partsByTopic{"T": {{From: 10, To: 15}}}, nil)
		if err := tables.Offload(trim, size, 2*size); !errors.Is(err, ErrOffloadOutdated) {
			t.Fatalf("a trim of the whole log has the result %v", err)
		}
		spoil(&trim)
		if err := tables.Offload(trim, size, 9*size); !errors.Is(err, ErrOffloadOutdated) || tables.Tier() != before {
			t.Errorf("a trim with %s has the result %v, and leaves %+v", name, err, tables.Tier())
		}
	}
}

func TestOffloadsAddUpAndDroppedMessagesLeaveAHole(t *testing.T) {
	tables := tieredTables(t)
	mustOffload(t, tables, 1, nil, partsByTopic{"T": {{From: 10, To: 13}, {QueueID: 1, To: 4}}})
	mustOffload(t, tables, 2, partsByTopic{
		"T": {{From: 13, To: 15, LastMillis: 9, Bytes: 200}, {QueueID: 1, From: 4, To: 5}},
		"U": {{To: 1}},
	}, nil)
	third := 2 * testSettings.SegmentSize
	want := &Tier{Segments: []command.TieredSegment{{}, {From: third}}, Topics: map[string]TieredTopic{
		"T": {Queues: map[int32]TieredQueue{
			0: {First: 2, End: 15, LastMillis: 9, Bytes: 1000, Holes: command.Stretches{{From: 10, To: 13}}},
			1: {First: 4, End: 5},
		}},
		"U": {Since: third, Queues: map[int32]TieredQueue{0: {End: 1}}},
	}}
	if got := tables.Tier(); encodeTier(got) != encodeTier(want) || tables.CountTiered("T") != 11 {
		t.Errorf("%d messages of T are in %+v, want 11 in %+v", tables.CountTiered("T"), got, want)
	}
	for offset, count := range map[int64]int64{0: 10, 9: 3, 10: 2, 13: 2, 14: 1, 15: 0, 16: 0} {
		if got := tables.TieredQueue("T", 0).From(offset).Offsets(); got.Count() != count {
			t.Errorf("from offset %d on, the bucket has %v, want %d messages", offset, got, count)
		}
	}
}

func TestOnlyReadableMessagesAreGivenUp(t *testing.T) {
	tables := tieredTables(t)
	drop := func(topic string, since, from, to int64) command.TierDrop {
		holes := command.TopicHoles{Since: since, Queues: map[int32]command.Stretches{0: {{From: from, To: to}}}}
		losses := []command.Loss{{Group: "g", Topic: topic, ByDisk: to - from}}
		return command.TierDrop{Holes: map[string]command.TopicHoles{topic: holes}, Losses: losses}
	}
	before := tables.Tier()
	mustChange(t, tables, drop("T", 0, 4, 6))
	for name, c := range map[string]command.TierDrop{
		"a topic that is not tiered":    drop("U", 0, 2, 3),
		"an earlier topic of that name": drop("T", 1, 2, 3),
		"an expired message":            drop("T", 0, 1, 3),
		"a message in the log":          drop("T", 0, 9, 11),
		"a message in a hole":           drop("T", 0, 5, 7),
	} {
		if err := change(t, tables, c); !errors.Is(err, ErrHolesOutdated) {
			t.Errorf("the loss of %s has the result %v", name, err)
		}
	}
	if left, lost := tables.CountTiered("T"), tables.Losses().Messages.Disk; left != 6 || lost != 2 {
		t.Errorf("%d messages are left and %d are lost, want 6 and 2", left, lost)
	}
	if holes := before.Topics["T"].Queues[0].Holes; len(holes) > 0 {
		t.Errorf("a reader's earlier record has got the holes %v", holes)
	}
}

func TestASweepIsRecordedOnlyWithTheNextVersion(t *testing.T) {
	tables, want := tieredTables(t), command.TierSweep{Version: 2, ClockMillis: 7}
	mustChange(t, tables, command.TierSweep{Version: 1}, want)
	for _, version := range []int64{1, 2, 4} {
		err := change(t, tables, command.TierSweep{Version: version})
		if !errors.Is(err, errSweepOutdated) || tables.Tier().Sweep != want || tables.CountTiered("T") != 8 {
			t.Errorf("version %d has the result %v, and leaves %+v", version, err, tables.Tier())
		}
	}
}

func TestTheHistoryBeginsWithTheFirstTieredSegment(t *testing.T) {
	if with, without := tieredTables(t).Tier().Begin(500), New().Tier().Begin(500); with != 0 || without != 500 {
		t.Errorf("it begins at %d with a tiered segment, and at %d without", with, without)
	}
}

func TestARepeatedTrimNeedsNoOffload(t *testing.T) {
	size := testSettings.SegmentSize
	if err := tieredTables(t).Offload(command.LogTrim{MinOffset: size}, size, 9*size); err != nil {
		t.Error(err)
	}
}

func TestDelayedMessagesAreNeededFromTheProgressOfTheirLevel(t *testing.T) {
	tables := tieredTables(t)
	tables.AdvanceDelay(3, 7)
	if got := tables.NeededFrom(record.ScheduleTopic, 2, command.Terms{}); got != 7 {
		t.Errorf("they are needed from offset %d on", got)
	}
}

func TestTheRecordKeepsNoHolesOutsideTheTieredMessages(t *testing.T) {
	tables := tieredTables(t)
	mustOffload(t, tables, 1, nil, partsByTopic{"T": {{From: 10, To: 13}, {QueueID: 1, To: 4}}})
	mustOffload(t, tables, 2, partsByTopic{"T": {{From: 13, To: 15}}}, nil)
	cut := command.TopicsCut{Cuts: map[string]command.Cut{"T": {Version: 1, Firsts: []int64{14, 0, 3}}}}
	if err := changeBeside(t, tables, queueEnds{next: map[int32]int64{0: 20, 2: 3}}, cut); err != nil {
		t.Fatal(err)
	}
	mustOffload(t, tables, 3, partsByTopic{"T": {{From: 15, To: 16}}}, partsByTopic{"T": {{QueueID: 3, To: 2}}})
	for id, want := range []TieredQueue{{First: 14, End: 16, Bytes: 800}, {First: 4, End: 4}, {}, {First: 2, End: 2}} {
		if got := tables.TieredQueue("T", int32(id)); !reflect.DeepEqual(got, want) {
			t.Errorf("queue %d is %+v, want %+v", id, got, want)
		}
	}
}

func holesIn(holes ...command.Stretch) command.TierDrop {
	return command.TierDrop{Holes: map[string]command.TopicHoles{"T": {Queues: map[int32]command.Stretches{0: holes}}}}
}

func TestAPoppedMessageThatIsGivenUpIsFinished(t *testing.T) {
	tables := tieredTables(t)
	key, losses := mustPop(t, tables, "g", 3, 4, 5, 6), tables.Losses()
	mustChange(t, tables, holesIn(command.Stretch{From: 4, To: 6}))
	if open, _ := tables.Pop.Unfinished(key, 0); !slices.Equal(open, []int64{3, 6}) {
		t.Errorf("the offsets %v are unfinished", open)
	}
	if tables.Losses() != losses {
		t.Error("a command without losses has replaced their record")
	}
}

func TestMalformedHolesAreRefused(t *testing.T) {
	for _, holes := range []command.Stretches{{}, {{From: 6, To: 7}, {From: 4, To: 5}}} {
		if err := change(t, tieredTables(t), holesIn(holes...)); !errors.Is(err, ErrHolesOutdated) {
			t.Errorf("the holes %v have the result %v", holes, err)
		}
	}
}

func TestASegmentThatMovesToTheBucketCountsNoDeletedBytes(t *testing.T) {
	tables, size := tieredTables(t), testSettings.SegmentSize
	for i, kept := range []partsByTopic{{"T": {{From: 10, To: 11}}}, nil} {
		trim := offloadOf(tables, int64(i+1), kept, nil)
		trim.Deletion = &command.Deletion{From: trim.Offload.From, ExpiredTo: trim.MinOffset}
		tables.Trimmed(trim)
		if l := tables.Losses(); l.Bytes != (ByReason{Age: int64(i) * size}) || l.TrimmedTo != trim.MinOffset {
			t.Errorf("after a trim that keeps %v, the losses are %+v", kept, l)
		}
	}
}

func TestAnOffloadForgetsATopicWhoseTieredMessagesHaveExpired(t *testing.T) {
	tables := tieredTables(t)
	cut := []byte(`{"cuts":{"T":{"version":1,"firsts":[10],"millis":1000}},"millis":7}`)
	ends := queueEnds{next: map[int32]int64{0: 10}}
	r, err := tables.Apply(command.Command{Kind: command.KindTopicsCut, Payload: cut}, ends)
	if err := errors.Join(r.Err, err); err != nil {
		t.Fatal(err)
	}
	mustOffload(t, tables, 1, nil, nil)
	if topics := tables.Tier().Topics; len(topics) != 0 {
		t.Errorf("the tier has the topics %+v", topics)
	}
}
