package timer

import (
	"strings"
	"testing"

	"raftmq/commitlog/record"
)

func properties(text string) []byte {
	return []byte(strings.NewReplacer("=", "\x01", " ", "\x02").Replace(text))
}

func TestRequestedTime(t *testing.T) {
	const noRequest, noNumber = -1, -2
	for text, want := range map[string]int64{
		"TAGS=a": noRequest,
		"TIMER_DELIVER_MS=7 TIMER_DELAY_MS=5 TIMER_DELAY_SEC=3": epoch + 3000,
		"TIMER_DELIVER_MS=7 TIMER_DELAY_MS=5":                   epoch + 5,
		"__STARTDELIVERTIME=9 TIMER_DELIVER_MS=7":               7,
		"__STARTDELIVERTIME=9":                                  9,
		"TIMER_DELAY_SEC=-9223372036854775808":                  epoch,
		"TIMER_DELAY_SEC=3 TIMER_OUT_MS=1":                      noRequest,
		"TIMER_DELAY_SEC=1.5":                                   noNumber,
	} {
		got := int64(noRequest)
		if r, ok := RequestOf(properties(text)); ok {
			if got, ok = r.Due(epoch); !ok {
				got = noNumber
			}
		}
		if got != want {
			t.Errorf("%s: got %d, want %d", text, got, want)
		}
	}
}

func FuzzRequest(f *testing.F) {
	f.Add(properties("TIMER_DELAY_SEC=9223372036854775807"))
	f.Add(properties("REAL_TOPIC=x TIMER_DELAY_MS=5 TIMER_DEL_UNIQKEY=k REAL_QID=9"))
	f.Add(properties("TIMER_DELIVER_MS=1800000000001 TIMER_OUT_MS="))
	f.Fuzz(func(t *testing.T, props []byte) {
		r, ok := RequestOf(props)
		due, isNumber := r.Due(epoch)
		if !ok || !isNumber {
			return
		}
		if due < 0 || r.unit != 0 && due < epoch {
			t.Fatalf("%q is due at %d", props, due)
		}
		if due <= epoch || due > epoch+Longest.Milliseconds() {
			return
		}
		waiting := AppendWaiting(nil, props, []byte("T"), 3, due)
		topic, queueID, _ := record.RealQueue(waiting)
		stored := record.TimerOf(waiting)
		if string(topic) != "T" || queueID != 3 || stored.Recall != r.Recall || !r.Recall && stored.Millis != due {
			t.Fatalf("%q waits as %q", props, waiting)
		}
	})
}

// The text is base64url of "v1 orders broker-a 1800000005001 7F000001>>>?".
const goldenHandle = "djEgb3JkZXJzIGJyb2tlci1hIDE4MDAwMDAwMDUwMDEgN0YwMDAwMDE-Pj4_"

func TestHandleHasRocketMQsForm(t *testing.T) {
	want := Handle{"orders", "broker-a", 1800000005001, "7F000001>>>?"}
	if got := want.String(); got != goldenHandle {
		t.Errorf("got %s", got)
	}
	for _, text := range []string{goldenHandle, strings.TrimRight(goldenHandle, "=")} {
		if got, err := ParseHandle(text); got != want || err != nil {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
	for _, bad := range []string{"", "garbage!", goldenHandle[:20], Handle{"a/b", "b", 1, "k"}.String(),
		Handle{"t", "b", -1, "k"}.String(), Handle{"t", "b", 1, ""}.String(),
		Handle{"t", "b", 1, "k\x02REAL_TOPIC\x01other"}.String()} {
		if h, err := ParseHandle(bad); err == nil {
			t.Errorf("%q is accepted as %+v", bad, h)
		}
	}
}

func FuzzParseHandle(f *testing.F) {
	f.Add(goldenHandle)
	f.Add(Handle{"t", "b", epoch, "t+a b"}.String())
	f.Fuzz(func(t *testing.T, text string) {
		h, err := ParseHandle(text)
		if err != nil {
			return
		}
		props := h.RecallProperties("g")
		topic, _, _ := record.RealQueue(props)
		if string(topic) != h.Topic || string(RecalledKey(props, topic)) != h.UniqueKey ||
			!record.TimerOf(props).Recall {
			t.Fatalf("%+v is stored as %q", h, props)
		}
	})
}
