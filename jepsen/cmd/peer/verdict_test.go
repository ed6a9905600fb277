package main

import "testing"

func TestJudge(t *testing.T) {
	seen, consumed := map[string]bool{"g m0": false}, map[string]bool{"g m0": true}
	for _, c := range []struct {
		name        string
		here, there *result
		differs     string
		fails       bool
	}{
		{name: "the same", here: &result{Arrived: consumed}, there: &result{Arrived: consumed}},
		{name: "better", here: &result{Arrived: consumed}, there: &result{Faults: []string{"late"}}},
		{name: "not seen", here: &result{}, there: &result{Arrived: seen}, fails: true},
		{name: "not consumed", here: &result{Arrived: seen}, there: &result{Arrived: consumed}, fails: true},
		{name: "intended", here: &result{}, there: &result{Arrived: consumed}, differs: "a reason"},
		{name: "intended, with a fault", here: &result{Faults: []string{"lag"}}, differs: "a reason", fails: true},
		{name: "nothing to compare with", here: &result{}, there: &result{Broken: true}, fails: true},
	} {
		if v := judge(program{name: c.name, differs: c.differs}, c.here, c.there); len(v.faults) > 0 != c.fails {
			t.Errorf("got %v", v)
		}
	}
}

func TestNamesStillCollide(t *testing.T) {
	r := &run{program: "p"}
	if got, want := "%RETRY%"+r.full("a")+"_"+r.full("b_c"), r.full("%RETRY%a_b_c"); got != want {
		t.Errorf("the retry topic is %s, and its namesake %s", got, want)
	}
}
