package record

import "testing"

func TestZerosCostASixteenthOfOtherBytes(t *testing.T) {
	zeros := make([]byte, 160)
	if got := CopyCost(zeros); got != 10 {
		t.Errorf("160 zeros cost %d", got)
	}
	if got := CopyCost(append(zeros, 1)); got != 161 {
		t.Errorf("with a further byte, they cost %d", got)
	}
}
