package command

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"testing"
)

const goldenAdvance = "1e0100000037" + "0000000000000001" + "0000000000000002" + "0000000000000003" +
	"0000000000000004" + "0000000000000005" + "0000000000000006" + "01" + "00000001" + "abcd"

func TestTimerAdvanceFormat(t *testing.T) {
	want := TimerAdvance{1, 2, [2]TimerStep{{3, 4}, {5, 6}}, true, 1, []byte{0xab, 0xcd}}
	encoded := AppendTimerAdvance(nil, &want)
	if got := hex.EncodeToString(encoded); got != goldenAdvance {
		t.Errorf("encoded as %s", got)
	}
	if got, err := one(t, encoded).TimerAdvance(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded as %+v: %v", got, err)
	}
	if err := Admit(encoded, LevelTimers-1); !errors.Is(err, ErrLevel) {
		t.Errorf("a cluster of a released level says %v", err)
	}
}

func FuzzTimerAdvance(f *testing.F) {
	golden, _ := hex.DecodeString(goldenAdvance)
	f.Add(golden[commandHead:])
	f.Add(bytes.Repeat([]byte{0xff}, timerHead))
	f.Fuzz(func(t *testing.T, payload []byte) {
		a, err := Command{Payload: payload}.TimerAdvance()
		if err == nil && !bytes.Equal(AppendTimerAdvance(nil, &a)[commandHead:], payload) {
			t.Fatalf("%x is decoded as %+v", payload, a)
		}
	})
}
