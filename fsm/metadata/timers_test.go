package metadata

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"raftmq/fsm/command"
)

const goldenTimers = "\x07\x02\x09\x02" + "\x05\xac\x02" + "\x0a\x64" + "\x04\x01T" + "\x08\x02UU"

func TestTimerSectionFormat(t *testing.T) {
	tables := New()
	tables.timers.current.Store(&TimerProgress{7, 2, 9, []command.TimerStep{{Below: 5, Millis: 300},
		{Below: 10, Millis: 100}}, map[string]int64{"UU": 8, "T": 4}})
	exported, _ := tables.Export()
	if !bytes.HasSuffix(exported, []byte("\x00\x01\x00\x00\x00\x10"+goldenTimers)) {
		t.Fatalf("exported %q", exported)
	}
	other := New()
	if err := other.Import(exported); err != nil {
		t.Fatal(err)
	}
	p := other.Timers()
	if p.Version != 7 || p.Renewed != 9 || !p.Finished(1, 999) || !p.Finished(4, 300) || p.Finished(5, 101) ||
		!p.TopicDeleted([]byte("UU"), 7) || p.TopicDeleted([]byte("UU"), 8) {
		t.Fatalf("imported %+v", p)
	}
}

func TestStepsCoverExactlyWhatTheirCommandsCovered(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		p, all := &TimerProgress{}, []command.TimerStep{}
		for range 4 {
			a := command.TimerAdvance{Floor: r.Int64N(4)}
			for i := range a.Steps {
				a.Steps[i] = command.TimerStep{Below: r.Int64N(10), Millis: r.Int64N(10)}
			}
			p = p.After(&a)
			all = append(all, a.Steps[0], a.Steps[1], command.TimerStep{Below: a.Floor, Millis: 10})
		}
		for i := range int64(100) {
			offset, expiry := i/10, 1+i%10
			covers := func(s command.TimerStep) bool { return offset < s.Below && expiry <= s.Millis }
			if p.Finished(offset, expiry) != slices.ContainsFunc(all, covers) {
				t.Fatalf("%+v of %v is wrong about offset %d at %d", p, all, offset, expiry)
			}
		}
	}
}

func FuzzTimerSection(f *testing.F) {
	f.Add([]byte(goldenTimers))
	f.Add([]byte("\x01\x00\x00\xff\xff\xff\xff\x0f"))
	f.Fuzz(func(t *testing.T, section []byte) {
		var part timerPart
		var written [2][]byte
		for i := range written {
			install, err := part.Restore(section)
			if err != nil && i == 0 {
				return
			} else if err != nil {
				t.Fatalf("%q: %v", section, err)
			}
			install()
			section = part.Capture()(nil)
			written[i] = section
		}
		if !bytes.Equal(written[0], written[1]) {
			t.Fatalf("%q became %q", written[0], written[1])
		}
	})
}
