package record

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

func recordWith(topic string, props []byte) View {
	host := netip.MustParseAddrPort("127.0.0.1:1")
	m := Message{Topic: []byte(topic), Properties: props, PhyOffset: 900, BornHost: host, StoreHost: host}
	return Append(nil, &m)
}

const goldenLink = "__LITE_TOPIC\x01a\x02RAFTMQ_LITE\x01000000000000000700000000000000210000000000000200f4d61765"

func TestGoldenLiteLink(t *testing.T) {
	want := LiteLink{Stream: 7, Offset: 33, Previous: 512}
	v := recordWith("T", AppendEmptyLiteLink([]byte("__LITE_TOPIC\x01a\x02")))
	PatchLiteLink(v, []byte("a"), want, 900)
	if string(v.Properties()) != goldenLink {
		t.Errorf("the format is %q", v.Properties())
	}
	if link, name, ok := LiteLinkOf(v); !ok || link != want || string(name) != "a" {
		t.Errorf("read %+v of %q, %v", link, name, ok)
	}
}

func TestACopyHasNoLiteLink(t *testing.T) {
	moved := recordWith("T", []byte(goldenLink))
	PatchOffsets(moved, 0, 901)
	for name, v := range map[string]View{
		"another position":   moved,
		"another topic":      recordWith("U", []byte(goldenLink)),
		"another name":       recordWith("T", bytes.Replace([]byte(goldenLink), []byte("\x01a"), []byte("\x01b"), 1)),
		"a further property": recordWith("T", AppendProperty([]byte(goldenLink), "K", "v")),
	} {
		if link, _, ok := LiteLinkOf(v); ok {
			t.Errorf("with %s, the record has the link %+v", name, link)
		}
	}
}

func FuzzLiteLink(f *testing.F) {
	f.Add([]byte(goldenLink))
	f.Fuzz(func(t *testing.T, props []byte) {
		v := recordWith("T", props[:min(len(props), MaxPropertiesLen)])
		if link, name, ok := LiteLinkOf(v); ok && (link.Stream <= 0 || !ValidLiteTopic(name)) {
			t.Errorf("accepted %+v of %q", link, name)
		}
	})
}

func notesAfterEncoding(t *testing.T, notes []LiteNote) (read []LiteNote) {
	records, n := EncodeLiteNotes(notes)
	for range n {
		size, err := Check(records, true)
		if err != nil || size+BlankMinSize > 4096 || !IsLiteNotes(records) {
			t.Fatalf("a record of %d bytes: %v", size, err)
		}
		if err := RangeLiteNotes(View(records).Body(), func(note LiteNote) { read = append(read, note) }); err != nil {
			t.Fatal(err)
		}
		records = records[size:]
	}
	return read
}

func TestGoldenLiteNotes(t *testing.T) {
	notes := []LiteNote{{LiteEnded, 5, 0}, {2, 3, 100}, {2, 4, 1}}
	records, _ := EncodeLiteNotes(notes)
	v := View(records)
	if got := string(v.Topic()) + " " + hex.EncodeToString(v.Body()); got != "RMQ_SYS_LITE 000a000403c801000202" {
		t.Errorf("the notes are %s", got)
	}
	for i := range int64(5000) {
		notes = append(notes, LiteNote{3, 1 + i*i, i << 40})
	}
	if !slices.Equal(notesAfterEncoding(t, notes), notes) {
		t.Error("notes that fill several records have changed")
	}
}

func FuzzLiteNotes(f *testing.F) {
	f.Add([]byte{0, 10, 0, 4, 3, 0xc8, 1})
	f.Fuzz(func(t *testing.T, body []byte) {
		var notes []LiteNote
		_ = RangeLiteNotes(body, func(note LiteNote) { notes = append(notes, note) })
		if !slices.Equal(notesAfterEncoding(t, notes), notes) {
			t.Errorf("%v has changed", notes)
		}
	})
}

func TestAMalformedLiteNoteIsNotVisited(t *testing.T) {
	for what, second := range map[string][]int64{
		"no offset":                 {0, 1},
		"a negative consumer group": {-1, 0, 0},
		"no stream":                 {0, -1, 0},
		"a negative offset":         {0, 0, -1},
	} {
		var body []byte
		for _, number := range append([]int64{LiteEnded, 1, 0}, second...) {
			body = binary.AppendVarint(body, number)
		}
		var notes []LiteNote
		err := RangeLiteNotes(body, func(note LiteNote) { notes = append(notes, note) })
		if err == nil || !slices.Equal(notes, []LiteNote{{LiteEnded, 1, 0}}) {
			t.Errorf("%s: %v, %v", what, notes, err)
		}
	}
}

func TestEachRuleForTheNameOfALiteTopicCountsAlone(t *testing.T) {
	longest := strings.Repeat("a", MaxLiteTopicLen)
	for name, want := range map[string]bool{
		"a": true, "AZaz09_-": true, longest: true,
		"": false, longest + "a": false, "a b": false, "a.b": false, "a%b": false, "a|b": false,
	} {
		if ValidLiteTopic(name) != want || ValidLiteTopic([]byte(name)) != want {
			t.Errorf("%q is valid: %t, want %t", name, !want, want)
		}
	}
}

func TestTheRoomForALinkFollowsOneSeparator(t *testing.T) {
	for props, kept := range map[string]string{"": "", "\x02": "", "K\x01v": "K\x01v", "K\x01v\x02": "K\x01v"} {
		if got := AppendEmptyLiteLink([]byte(props)); string(got) != kept+emptyLiteLink {
			t.Errorf("%q has become %q", props, got)
		}
	}
}

func TestALinkWithImpossibleNumbersIsNone(t *testing.T) {
	for link, want := range map[LiteLink]bool{
		{Stream: 1}: true, {}: false, {Stream: 1, Offset: -1}: false, {Stream: 1, Previous: -1}: false,
	} {
		v := recordWith("T", []byte(goldenLink))
		PatchLiteLink(v, []byte("a"), link, 900)
		if _, _, ok := LiteLinkOf(v); ok != want {
			t.Errorf("%+v is a link: %t", link, ok)
		}
	}
}

func TestNotesNeedBothTheirTopicAndTheirType(t *testing.T) {
	host := netip.MustParseAddrPort("127.0.0.1:1")
	rollback := Append(nil, &Message{Topic: []byte("T"), SysFlag: SysFlagRollback, BornHost: host, StoreHost: host})
	if IsLiteNotes(rollback) || IsLiteNotes(recordWith(liteNotesTopic, nil)) {
		t.Error("a message counts as notes")
	}
}

// All nodes must cut the notes at the same place.
func TestARecordOfNotesEndsAtThreeThousandBytes(t *testing.T) {
	records, n := EncodeLiteNotes(slices.Repeat([]LiteNote{{1, 1, 1}}, 1001)) // Each note takes three bytes.
	if size := len(View(records).Body()); n != 2 || size != 3000 {
		t.Errorf("%d records, of which the first has a body of %d bytes", n, size)
	}
}
