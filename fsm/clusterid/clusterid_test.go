package clusterid

import "testing"

func TestGenerations(t *testing.T) {
	const first = "6f1c0e5a9b3d7c42"
	second := NextWith(first, "8d40be17")
	if second != "6f1c0e5a9b3d7c42-2-8d40be17" || IsSuccessor(first) || !IsSuccessor(second) {
		t.Fatalf("the second generation is %s", second)
	}
	tenth := second
	for range 8 {
		tenth = Next(tenth)
	}
	for _, test := range []struct {
		name, a, b        string
		related, succeeds bool
	}{
		{"the next one", second, first, true, true},
		{"a later one", tenth, second, true, true},
		{"an earlier one", second, tenth, true, false},
		{"the same one", second, second, true, false},
		{"another successor of the same one", Next(first), second, true, false},
		{"a successor of another cluster", Next(New()), first, false, false},
		{"a node without a cluster", Next(""), "", false, false},
		{"no number", first + "-x-8d40be17", first, false, false},
	} {
		if related, succeeds := Related(test.a, test.b), Succeeds(test.a, test.b); related != test.related ||
			succeeds != test.succeeds {
			t.Errorf("%s: %s and %s: related %t, succeeds %t", test.name, test.a, test.b, related, succeeds)
		}
	}
}

// Two clusters never end each other, whatever their nodes announce.
func FuzzSucceeds(f *testing.F) {
	f.Add("a-2-b", "a")
	f.Add("a-02-b", "a-2-c")
	f.Add("-9223372036854775807-", "--")
	f.Fuzz(func(t *testing.T, a, b string) {
		if Succeeds(a, b) && Succeeds(b, a) {
			t.Errorf("%q and %q succeed each other", a, b)
		}
	})
}
