package record

import "testing"

func TestTimerTagsCodes(t *testing.T) {
	for props, want := range map[string]int64{
		"TIMER_OUT_MS\x011800000005299":                           0x1a3185c64b40d813,
		"TIMER_OUT_MS\x011800000005299\x02TIMER_DEL_UNIQKEY\x01k": 0x1a3185c6388f39a5,
	} {
		m := Message{Topic: []byte(TimerTopic), QueueID: TimerQueueID, QueueOffset: 7, Properties: []byte(props)}
		code := DefaultLevels().TagsCode(Append(nil, &m))
		if code != want {
			t.Errorf("%q has the code %#x, want %#x", props, code, want)
		}
		for bit := range 64 {
			if _, ok := TimerOfTagsCode(code^1<<bit, 7); ok {
				t.Errorf("a change of bit %d is not noticed", bit)
			}
		}
		if _, ok := TimerOfTagsCode(code, 8); ok {
			t.Error("the unit of another offset is accepted")
		}
		m.QueueID = 0
		if code := DefaultLevels().TagsCode(Append(nil, &m)); code != 0 {
			t.Errorf("in RocketMQ's queue the code is %d", code)
		}
	}
	if _, ok := TimerOfTagsCode(0, 0); ok {
		t.Error("an empty unit is accepted")
	}
}

func FuzzTimerOf(f *testing.F) {
	f.Add([]byte("TIMER_OUT_MS\x019223372036854775807"), int64(0))
	f.Add([]byte("TIMER_OUT_MS\x011800000000999\x02TIMER_DEL_UNIQKEY\x01k"), int64(1<<40))
	f.Fuzz(func(t *testing.T, props []byte, offset int64) {
		want := TimerOf(props)
		if got, ok := TimerOfTagsCode(want.TagsCode(offset), offset); got != want || !ok {
			t.Fatalf("%+v is read as %+v, %v", want, got, ok)
		}
		if want.Second() > want.Millis || want.Expiry() > want.Second()+1001 {
			t.Fatalf("%+v has the second %d and expires at %d", want, want.Second(), want.Expiry())
		}
	})
}
