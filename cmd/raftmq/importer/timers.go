package importer

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
)

// timers counts the timer messages that were neither delivered nor recalled. The time alone does not tell: a broker
// may be behind with its deliveries.
type timers map[timerKey]int64

type timerKey struct {
	topic, uniqueKey string
	due              int64
}

func (t timers) add(m *record.Message) {
	out, ok := record.Property(m.Properties, "TIMER_OUT_MS")
	if !ok {
		return
	}
	due, _ := strconv.ParseInt(string(out), 10, 64)
	k := timerKey{property(m, record.PropertyRealTopic), property(m, record.PropertyUniqKey), due}
	switch recalled := property(m, "TIMER_DEL_UNIQKEY"); {
	case string(m.Topic) != record.TimerTopic:
		k.topic = string(m.Topic)
		if t[k]--; t[k] <= 0 {
			delete(t, k)
		}
	case recalled != "":
		k.uniqueKey = strings.TrimPrefix(recalled, k.topic+"+")
		delete(t, k)
	case property(m, "TIMER_ROLL_TIMES") != "": // stored again, since it is due later than the wheel reaches
		t[k] = max(t[k], 1)
	default:
		t[k]++
	}
}

func (t timers) check(r *report) {
	count, last := map[string]int64{}, map[string]int64{}
	for k, n := range t {
		count[k.topic] += n
		last[k.topic] = max(last[k.topic], k.due)
	}
	var items []string
	for topic, n := range count {
		items = append(items, fmt.Sprintf("%s: %d timer messages, the last is due at %s", topic, n,
			time.UnixMilli(last[topic]).Format(time.RFC3339)))
	}
	r.lose(lossTimers, "Timer messages are waiting. RaftMQ has delay levels only, and will not deliver them",
		"Start the broker again and wait until it has delivered them", items)
}
