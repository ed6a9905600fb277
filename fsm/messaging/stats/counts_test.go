package stats

import (
	"testing"
	"time"
)

// TestDayTotals: the totals at the last two midnights.
func TestDayTotals(t *testing.T) {
	var d dayTotals
	table := map[string]string{}
	check := func(putYesterday, putToday, givenYesterday, givenToday string) {
		t.Helper()
		d.fill(table)
		want := map[string]string{
			"msgPutTotalYesterdayMorning": putYesterday,
			"msgPutTotalTodayMorning":     putToday,
			"msgGetTotalYesterdayMorning": givenYesterday,
			"msgGetTotalTodayMorning":     givenToday,
		}
		for key, value := range want {
			if table[key] != value {
				t.Errorf("%s is %s, want %s", key, table[key], value)
			}
		}
	}
	at := time.Date(2024, 12, 30, 22, 0, 0, 0, time.UTC)
	d.turn(at, 10, 1)
	d.turn(at.Add(time.Hour), 20, 2)
	check("0", "0", "0", "0")
	d.turn(at.Add(2*time.Hour), 30, 3)
	d.turn(at.Add(25*time.Hour), 40, 4)
	check("0", "30", "0", "3")
	d.turn(at.Add(26*time.Hour), 50, 5) // another year's first day
	check("30", "50", "3", "5")
}

// TestTotalsLeaveOutReplicatedMessages: a node has stored 100 messages, 7 of them as the leader.
func TestTotalsLeaveOutReplicatedMessages(t *testing.T) {
	var c Counts
	c.Init("C")
	evening := time.Date(2024, 5, 1, 23, 0, 0, 0, time.UTC)
	c.Sample(evening, 0, Totals{})
	c.Put(c.Topic([]byte("T"), 18), 0, 5, 500)
	c.Sample(evening.Add(time.Hour), 1, Totals{Put: 98})
	c.Put(c.Topic([]byte("U"), 18), 0, 2, 200)
	table := map[string]string{}
	c.FillTotals(table)
	if table["msgPutTotalTodayMorning"] != "5" || table["msgPutTotalTodayNow"] != "7" {
		t.Errorf("totals %v, want 5 at midnight and 7 now", table)
	}
}

// TestCountsDoNotAllocate: once topic, group and queue are known.
func TestCountsDoNotAllocate(t *testing.T) {
	var c Counts
	c.Init("C")
	topic, group := []byte("T"), []byte("g")
	count := func() {
		c.Put(c.Topic(topic, 18), 0, 1, 100)
		c.Got(c.Pull(topic, group, 3), 32, 1000, time.Millisecond, 0, 0)
		c.Puts.Observe(3 * time.Millisecond)
	}
	count()
	if n := testing.AllocsPerRun(100, count); n != 0 {
		t.Errorf("%v allocations", n)
	}
	if c.Items.Find(BrokerGetNums, "C").Value() == 0 {
		t.Error("nothing was counted")
	}
}

func BenchmarkCountSend(b *testing.B) {
	var c Counts
	c.Init("C")
	topic := []byte("TopicTest")
	b.ReportAllocs()
	for b.Loop() {
		c.Put(c.Topic(topic, 18), 0, 1, 1024)
		c.Puts.Observe(time.Duration(time.Now().UnixMilli()%4) * time.Millisecond)
	}
}

func BenchmarkCountPull(b *testing.B) {
	var c Counts
	c.Init("C")
	topic, group := []byte("TopicTest"), []byte("group")
	b.ReportAllocs()
	for b.Loop() {
		c.Got(c.Pull(topic, group, 3), 32, 32<<10, time.Millisecond, 0, 0)
	}
}
