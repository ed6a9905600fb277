package backup

import (
	"slices"
	"testing"
)

func TestASetOfLogBytesHasNoEmptyRanges(t *testing.T) {
	set := union(spans{{30, 40}, {5, 5}}, spans{{10, 15}, {15, 20}})
	if want := (spans{{10, 20}, {30, 40}}); !slices.Equal(set, want) {
		t.Errorf("the union is %v, want %v", set, want)
	}
	for offset, want := range map[int64]spans{10: nil, 30: {{10, 20}}, 31: {{10, 20}, {30, 31}}} {
		if got := set.below(offset); !slices.Equal(got, want) {
			t.Errorf("below %d are %v, want %v", offset, got, want)
		}
	}
}
