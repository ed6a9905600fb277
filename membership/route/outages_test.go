package route

import "testing"

func TestElectionsAreNoOutage(t *testing.T) {
	var o Outages
	for range 3 {
		o.Observe("b", true)
		for range downAfter - 1 {
			if o.Observe("b", false) || o.Down("b") {
				t.Fatal("an election has taken the broker group down")
			}
		}
	}
	if !o.Observe("b", false) || o.Observe("b", false) || !o.Down("b") || o.Down("c") {
		t.Error("the outage of b must be reported once, and last")
	}
	if !o.Observe("b", true) || o.Down("b") {
		t.Error("the broker group has not come back with its leader")
	}
}
