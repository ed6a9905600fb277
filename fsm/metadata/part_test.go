package metadata

import (
	"bytes"
	"errors"
	"testing"

	"raftmq/fsm/command"
)

// notes is a part whose state is the payloads of its commands.
type notes struct{ text []byte }

const (
	kindNote     command.Kind = 200
	notesSection byte         = 200
)

func (n *notes) Commands() command.Handlers {
	return command.Handlers{kindNote: func(c command.Command, _ command.Log) (command.Result, error) {
		n.text = append(n.text, c.Payload...)
		return command.Result{}, nil
	}}
}

func (n *notes) Capture() func([]byte) []byte {
	text := bytes.Clone(n.text)
	return func(dst []byte) []byte { return append(dst, text...) }
}

func (n *notes) Restore(section []byte) (func(), error) {
	if bytes.Contains(section, []byte("bad")) {
		return nil, errors.New("bad note")
	}
	return func() { n.text = bytes.Clone(section) }, nil
}

func withNotes(t testing.TB, text string) (*Tables, *notes) {
	tb, n := New(), &notes{}
	tb.parts[notesSection] = n
	tb.handle(n.Commands())
	if _, err := tb.Apply(command.Command{Kind: kindNote, Payload: []byte(text)}, nil); err != nil {
		t.Fatal(err)
	}
	return tb, n
}

func TestAPartHasASectionOnlyWhenItHasState(t *testing.T) {
	plain, _ := New().Export()
	empty, _ := withNotes(t, "")
	if got, _ := empty.Export(); !bytes.Equal(got, plain) {
		t.Fatalf("an empty part changes the export: %q", got)
	}
	filled, _ := withNotes(t, "a\x00b")
	got, _ := filled.Export()
	if want := string(plain) + "\x00\xc8\x00\x00\x00\x03a\x00b"; string(got) != want {
		t.Fatalf("exported %q, want %q", got, want)
	}
	other, n := withNotes(t, "old")
	if err := other.Import(got); err != nil || string(n.text) != "a\x00b" {
		t.Fatalf("imported %q: %v", n.text, err)
	}
	if err := other.Import(plain); err != nil || len(n.text) != 0 {
		t.Fatalf("a snapshot without the section leaves %q: %v", n.text, err)
	}
	if err := New().Import(got); !errors.Is(err, command.ErrUnknown) {
		t.Fatalf("a raftmq without the part says %v", err)
	}
}

func TestABadSectionChangesNoPart(t *testing.T) {
	good, _ := withNotes(t, "new")
	whole, _ := good.Export()
	refused, _ := withNotes(t, "bad")
	bad, _ := refused.Export()
	_, section := SplitExport(whole)
	twice := append(bytes.Clone(whole), section...)
	for _, b := range [][]byte{bad, whole[:len(whole)-1], whole[:len(whole)-5], twice} {
		tb, n := withNotes(t, "old")
		_ = tb.PutKV(command.KVPut{Namespace: "n", Key: "k"})
		err := tb.Import(b)
		if _, kept := tb.KV("n", "k"); err == nil || !kept || string(n.text) != "old" {
			t.Errorf("import of %q: error %v, key kept %v, notes %q", b, err, kept, n.text)
		}
	}
}

func TestEveryKindHasAHandler(t *testing.T) {
	tb := New()
	for k := range 256 {
		kind := command.Kind(k)
		ofFSM := kind == command.KindAppend || kind == command.KindMark || kind == command.KindLogTrim ||
			kind == command.KindSegmentClose
		if kind.AllowedAt(command.Newest) && !ofFSM && tb.handlers[kind] == nil {
			t.Errorf("no part applies kind %d", kind)
		}
	}
}

func FuzzSections(f *testing.F) {
	f.Add([]byte("\x00\xc8\x00\x00\x00\x01a"))
	f.Add([]byte("\x00\xc8\xff\xff\xff\xff"))
	plain, _ := New().Export()
	f.Fuzz(func(t *testing.T, sections []byte) {
		tb, n := withNotes(t, "")
		if tb.Import(append(bytes.Clone(plain), sections...)) == nil && !bytes.Contains(sections, n.text) {
			t.Fatalf("%q came from %q", n.text, sections)
		}
	})
}
