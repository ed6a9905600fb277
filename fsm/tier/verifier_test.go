package tier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"

	"github.com/hashicorp/go-hclog"
)

// withVerifier gives a test at least five tiered segments of the topics T and U. Consumer group g has not read T.
func withVerifier(t *testing.T, test func(t *testing.T, n *node, v *Verifier)) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, forADay)
		n.topic("U", 2, forADay)
		n.commit("T", 0)
		for i := range int32(30) {
			n.send("T", 0, 8)
			n.send("U", i%2, 2)
		}
		time.Sleep(3 * reserved)
		v := &Verifier{Inspector: NewInspector(n.bucket, n.Tables), Commit: n.svc.Commit, GiveUp: n.topics.GiveUp}
		v.Generation, v.Every, v.Logger = n.offloader.Generation, 10*time.Second, hclog.NewNullLogger()
		var running sync.WaitGroup
		running.Go(func() { v.Run(t.Context()) })
		t.Cleanup(running.Wait)
		test(t, n, v)
	})
}

// contentsOf opens a row. Negative rows count from the end.
func (n *node) contentsOf(v *Verifier, row int) *contents {
	rows := n.Tables.Tier().Segments
	c, _, err := v.open(n.t.Context(), rows[(row+len(rows))%len(rows)])
	n.must(err)
	return c
}

func (n *node) flip(name string, at int64) {
	n.bucket.mu.Lock()
	defer n.bucket.mu.Unlock()
	n.bucket.objects[name][at] ^= 1
}

func (n *node) faultyObjects(v *Verifier) (names []string) {
	step, err := v.Step(n.t.Context(), Cursor{})
	n.must(err)
	for _, fault := range step.Faults {
		names = append(names, fault.Object)
	}
	return names
}

func TestAnAcceptedLossSkipsExactlyTheLostMessagesAndCountsThemOnce(t *testing.T) {
	for _, lost := range []struct {
		number int
		rows   []int
	}{{1, []int{1}}, {0, []int{0}}, {0, []int{1, 2}}, {0, []int{1, -1}}, {1, []int{0, -1}}} {
		t.Run(fmt.Sprint(lost), func(t *testing.T) {
			withVerifier(t, func(t *testing.T, n *node, v *Verifier) {
				q, count := queueName{"T", 0}, int64(0)
				for _, row := range lost.rows {
					c := n.contentsOf(v, row)
					count += c.queue(q).end - c.queue(q).beginning()
					n.must(n.bucket.Delete(t.Context(), c.rest(lost.number).object))
				}
				missing, err := v.Missing(t.Context())
				if err != nil || len(missing) != len(lost.rows) {
					t.Errorf("missing: %v, %v", missing, err)
				}
				v.GiveUp = func(ctx context.Context, drop command.TierDrop) error {
					n.must(n.topics.GiveUp(ctx, drop))
					if err := n.topics.GiveUp(ctx, drop); !errors.Is(err, metadata.ErrHolesOutdated) {
						t.Errorf("the repeated command: %v", err)
					}
					return nil
				}
				messages, err := v.AcceptLoss(t.Context(), n.faultyObjects(v), false)
				n.must(err)
				n.wantLost(0, count)
				low := n.logMin()
				n.send("T", 0, 60)
				time.Sleep(3 * reserved)
				if n.logMin() == low || len(n.faultyObjects(v)) > 0 {
					t.Errorf("offloading: %v, faults: %v", n.loop.Stalled(), v.Findings())
				}
				if got := int64(len(n.consume(q))); got != 300-count || messages["T"] != count {
					t.Errorf("%d messages are left and %v were given up, want a loss of %d", got, messages, count)
				}
				_, err = n.topics.Purge(t.Context(), "T", false)
				n.must(err)
				n.wantLost(300-count, count)
			})
		})
	}
}

func TestAnAcceptedLossCountsDelayedMessagesAndOpenTransactions(t *testing.T) {
	for _, topic := range []string{record.ScheduleTopic, record.HalfTopic} {
		t.Run(topic, func(t *testing.T) {
			withVerifier(t, func(t *testing.T, n *node, v *Verifier) {
				n.commit("T", n.Store.MaxOffset("T", 0))
				at := n.storeRaw(topic, "REAL_TOPIC\x01T\x02REAL_QID\x010")
				n.crowdOut()
				row := n.Tables.Tier().SegmentsFrom(at - at%n.Store.SegmentSize())[0]
				n.must(n.bucket.Delete(t.Context(), IndexName(row)))
				_, err := v.AcceptLoss(t.Context(), []string{IndexName(row)}, false)
				n.must(err)
				n.wantLost(0, 1)
			})
		})
	}
}

func TestTheBackgroundCheckFindsDamageAndOnlyTheDamagedBlockIsGivenUp(t *testing.T) {
	withVerifier(t, func(t *testing.T, n *node, v *Verifier) {
		last := n.contentsOf(v, 2).needed[1][2]
		for _, want := range []int{1, 0, 1} {
			n.flip(last.name, last.at)
			time.Sleep(3 * v.Every)
			if got := v.Findings(); got.Count != want {
				t.Fatalf("found %v, want %d", got, want)
			}
		}
		messages, err := v.AcceptLoss(t.Context(), []string{last.name}, false)
		if err != nil || len(messages) != 1 || messages["U"] != last.count || len(n.faultyObjects(v)) > 0 {
			t.Errorf("gave up %v: %v", messages, err)
		}
		n.wantFrom("T", 0)
	})
}

func TestNothingIsGivenUpByAccident(t *testing.T) {
	withVerifier(t, func(t *testing.T, n *node, v *Verifier) {
		before, c := n.Tables.Tier(), n.contentsOf(v, 1)
		refused := func(why string, names ...string) {
			_, err := v.AcceptLoss(t.Context(), names, false)
			if err == nil || n.Tables.Tier() != before {
				t.Errorf("%s, and a loss was accepted", why)
			}
		}
		index, data := c.rest(0), c.rest(1)
		n.bucket.away.Store(true)
		time.Sleep(3 * v.Every)
		refused("the bucket is away", data.object)
		if found := v.Findings(); found.Count > 0 {
			t.Errorf("an outage has caused %v", found)
		}
		n.bucket.away.Store(false)
		n.flip(index.object, index.at)
		refused("only the position map is damaged", n.faultyObjects(v)...)
		n.must(n.bucket.Delete(t.Context(), data.object))
		refused("the copy has brought an object", data.object, n.contentsOf(v, 2).rest(1).object)
		refused("the name is wrong", "points/x")
		results := []error{nil, errAway}
		v.Generation = func(context.Context, int64) (_ string, err error) {
			err, results = results[0], results[1:]
			return "c", err
		}
		refused("the volume was unmounted meanwhile", data.object)
	})
}

func TestARowIsDroppedWithItsLastNeededBlock(t *testing.T) {
	withVerifier(t, func(t *testing.T, n *node, v *Verifier) {
		n.change(command.TopicDelete{Topic: "U"})
		time.Sleep(time.Minute)
		n.wantFrom("T", 0)
		_, err := n.topics.Purge(t.Context(), "T", false)
		n.must(err)
		time.Sleep(time.Minute)
		if rows := n.Tables.Tier().Segments; len(rows) > 0 {
			t.Errorf("%d rows are left", len(rows))
		}
		n.send("T", 0, 100)
		time.Sleep(3 * reserved)
		n.wantFrom("T", 240)
	})
}

func TestAScanHasTheOrderOfTheLog(t *testing.T) {
	withVerifier(t, func(t *testing.T, n *node, v *Verifier) {
		var positions []int64
		for _, row := range n.Tables.Tier().Segments {
			n.must(v.Scan(t.Context(), row, []string{"U"}, func(r record.View) error {
				positions = append(positions, r.PhyOffset())
				return nil
			}))
		}
		if int64(len(positions)) != n.Tables.CountTiered("U") || !slices.IsSorted(positions) {
			t.Errorf("the scan has found %v", positions)
		}
	})
}

func FuzzObjectName(f *testing.F) {
	f.Add(IndexName(command.TieredSegment{Generation: "c-2-x", From: 4096}))
	f.Fuzz(func(t *testing.T, name string) {
		o, number, ok := parseName(name)
		row := command.TieredSegment{Generation: o.generation, From: o.segment}
		again, _, _ := parseName(objectName(row, number, 0))
		if ok && again != o {
			t.Errorf("%q is of %v and of %v", name, o, again)
		}
	})
}

// idleVerifier runs no background check.
func (n *node) idleVerifier() *Verifier {
	in := NewInspector(n.bucket, n.Tables)
	return &Verifier{Inspector: in, GiveUp: n.topics.GiveUp, Generation: n.offloader.Generation}
}

// tierSegment moves one segment to the bucket, with three messages in queue 0 of each topic. It returns the index.
func (n *node) tierSegment(topics ...string) string {
	before := len(n.Tables.Tier().Segments)
	for _, topic := range topics {
		n.topic(topic, 1, forADay)
		n.send(topic, 0, 3)
	}
	time.Sleep(reserved + aWhile)
	rows := n.Tables.Tier().Segments
	if len(rows) != before+1 {
		n.t.Fatalf("%d segments have moved: %+v", len(rows)-before, n.loop.Stalled())
	}
	return IndexName(rows[before])
}

func TestALostIndexCostsOnlyTheReadableMessagesOfItsSegment(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.tierSegment("T", "earlier")
		lost := n.tierSegment("T", "only", "purged")
		n.tierSegment("T", "later")
		_, err := n.topics.Purge(t.Context(), "purged", false)
		n.must(err)
		n.commit("T", 4)
		n.must(n.bucket.Delete(t.Context(), lost))
		v, before, want := n.idleVerifier(), n.Tables.Tier(), map[string]int64{"T": 3, "only": 3}
		if got, err := v.AcceptLoss(t.Context(), nil, false); err != nil || len(got) > 0 || n.Tables.Tier() != before {
			t.Errorf("the loss of no object has given up %v: %v", got, err)
		}
		for _, dryRun := range []bool{true, false} {
			got, err := v.AcceptLoss(t.Context(), []string{lost}, dryRun)
			if changed := n.Tables.Tier() != before; err != nil || !maps.Equal(got, want) || changed == dryRun {
				t.Fatalf("dry run %t: the loss is %v, %v, want %v; it is recorded: %t", dryRun, got, err, want, changed)
			}
		}
		n.wantLost(0, 2)
		n.wantFrom("earlier", 0)
		n.wantFrom("later", 0)
		if got := n.consume(queueT); !slices.Equal(got, []int64{0, 1, 2, 6, 7, 8}) {
			t.Errorf("the consumer gets %v", got)
		}
		if size, err := NewSizes(n.source).Of("T"); err != nil || size.Messages != 6 {
			t.Errorf("the size is %+v, %v, want 6 messages", size, err)
		}
		if millis := n.source.StoreTimeAt("only", 0, 2); millis != -1 {
			t.Errorf("a lost message has the store time %d", millis)
		}
	})
}

func TestALostIndexIsNotGivenUpWithoutItsLostNeighbour(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		lost := []string{n.tierSegment("T"), n.tierSegment("T")}
		n.must(errors.Join(n.bucket.Delete(t.Context(), lost[0]), n.bucket.Delete(t.Context(), lost[1])))
		v, before := n.idleVerifier(), n.Tables.Tier()
		for i, name := range lost {
			_, err := v.AcceptLoss(t.Context(), []string{name}, false)
			if err == nil || !strings.HasSuffix(err.Error(), lost[1-i]+" is missing") || n.Tables.Tier() != before {
				t.Fatalf("the loss of index %d alone has the result %v", i, err)
			}
		}
	})
}

func TestAScanFailsAtALostIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := sparseHistory(t, 1)
		row := h.Tables.Tier().Segments[0]
		h.must(h.bucket.Delete(t.Context(), IndexName(row)))
		err := NewInspector(h.bucket, h.Tables).Scan(t.Context(), row, []string{"T"}, nil)
		if want := h.bucket.Where(IndexName(row)) + " is missing"; err == nil || err.Error() != want {
			t.Errorf("the error is %v, want %q", err, want)
		}
	})
}

func TestAStepContinuesInTheMiddleOfASegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const last = stepObjects / 2
		h := sparseHistory(t, last+1)
		var lost []Fault
		for i, name := range slices.Sorted(maps.Keys(h.bucket.objects)) {
			// Without the first index, the step is full between the last index and its data object.
			if isData := i%2 == 1; i == 0 || i > 1 && isData {
				lost = append(lost, Fault{name, "is missing", true})
				delete(h.bucket.objects, name)
			}
		}
		v := &Verifier{Inspector: NewInspector(h.bucket, h.Tables), faults: map[string]Fault{}}
		first, err := v.Step(t.Context(), Cursor{})
		h.must(err)
		second, err := v.Step(t.Context(), first.Next)
		h.must(err)
		if first.Objects != stepObjects || first.Next != (Cursor{last * segmentSize, 1}) || second.Objects != 1 {
			t.Errorf("the steps have %d objects up to %+v, and then %d", first.Objects, first.Next, second.Objects)
		}
		if got := slices.Concat(first.Faults, second.Faults); !slices.Equal(got, lost) {
			t.Errorf("the faults are %v, want %v", got, lost)
		}
		found, gauges := v.Findings(), map[string]float64{}
		found.Metrics(func(name, _ string, value float64) { gauges[name] = value }, nil)
		if found != (Findings{last + 1, lost[0]}) || gauges["tier_unreadable_objects"] != last+1 {
			t.Errorf("the findings are %+v with the gauges %v", found, gauges)
		}
	})
}
