package adminclient

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestTagMatches(t *testing.T) {
	for _, test := range []struct {
		expression, tag string
		want            bool
	}{{"*", "", true}, {"", "a", true}, {" * ", "a", true}, {"a", "a", true}, {"a", "b", false}, {"a || b", "b", true},
		{"a||b", "", false}, {"a", "aa", false}} {
		if got := TagMatches(test.expression, test.tag); got != test.want {
			t.Errorf("%q matches %q: %t", test.expression, test.tag, got)
		}
	}
}

// Clients write these records; a consumer's two come in any order, and older clients leave fields out.
func TestReadTrace(t *testing.T) {
	join := func(fields ...string) string { return strings.Join(fields, "\x01") + "\x02" }
	tr := &Trace{Groups: []TraceGroup{{Group: "a"}, {Group: "b"}}}
	tr.read([]Message{
		{Body: join("SubAfter", "r1", "id", "12", "true", "k", "0", "2000", "a") +
			join("SubAfter", "r2", "other", "1", "true", "k", "0", "2000", "a")},
		{Body: join("Pub", "1000", "region", "producers", "T", "id", "tag", "k", "host", "3", "5", "0", "offset",
			"true", "10.0.0.1")},
		{Body: join("SubBefore", "1500", "region", "a", "r1", "id", "0", "k", "10.0.0.2") +
			join("SubBefore", "1600", "region", "b", "r3", "id", "0", "k") + "broken\x02" + join("Pub")},
	}, "id")
	if tr.Sent == nil || *tr.Sent != (TraceSend{"producers", "10.0.0.1", time.UnixMilli(1000), 5, true}) {
		t.Errorf("sent %+v", tr.Sent)
	}
	if want := []TraceDelivery{{"10.0.0.2", time.UnixMilli(1500), 12, true}}; !slices.Equal(tr.Groups[0].Deliveries,
		want) {
		t.Errorf("delivered to a: %+v", tr.Groups[0].Deliveries)
	}
	if want := []TraceDelivery{{"", time.UnixMilli(1600), -1, false}}; !slices.Equal(tr.Groups[1].Deliveries, want) {
		t.Errorf("delivered to b: %+v", tr.Groups[1].Deliveries)
	}
}

// TestMerge: a page of several broker groups ends where the first of theirs ends, so that nothing is passed over.
func TestMerge(t *testing.T) {
	type page struct {
		names string
		more  bool
	}
	for _, test := range []struct {
		pages []page
		want  string
		more  bool
	}{
		{[]page{{"a c e", false}}, "a c e", false},
		{[]page{{"a c e", true}, {"b d f", false}}, "a b c d e", true},
		{[]page{{"a b c", true}, {"a d e", true}}, "a a b c", true},
		{[]page{{"", false}, {"", false}}, "", false},
	} {
		got, more := merge(test.pages, func(p page) ([]string, bool) { return strings.Fields(p.names), p.more },
			func(name string) string { return name })
		if strings.Join(got, " ") != test.want || more != test.more {
			t.Errorf("%+v: %v, more %t", test.pages, got, more)
		}
	}
}
