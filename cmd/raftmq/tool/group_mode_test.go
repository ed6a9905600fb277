package tool

import (
	"strings"
	"testing"
)

func TestGroupModeSaysHowManyRetriesWait(t *testing.T) {
	for waiting, says := range map[int64]bool{0: false, 7: true} {
		var out strings.Builder
		err := showGroupMode(&out, groupMode{WaitingRetries: waiting})
		if err != nil || strings.Contains(out.String(), "wait for a retry by pop: 7.") != says {
			t.Errorf("with %d messages the output is %q (error %v)", waiting, out.String(), err)
		}
	}
}
