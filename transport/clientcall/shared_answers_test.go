package clientcall

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestSharedAnswers: requests share a round, and none gets the answer of a round that began before the request came.
func TestSharedAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r sharedAnswers
		var wg sync.WaitGroup
		asked := 0
		for i := range 100 {
			wg.Go(func() {
				time.Sleep(time.Duration(i) * time.Millisecond)
				came := time.Now()
				names := r.get("g", func() []string {
					asked++
					began := time.Now()
					time.Sleep(20 * time.Millisecond)
					return []string{began.Format(time.RFC3339Nano)}
				})
				if began, err := time.Parse(time.RFC3339Nano, names[0]); err != nil || began.Before(came) {
					t.Errorf("a request got an answer that is %v older than itself (%v)", came.Sub(began), err)
				}
			})
		}
		wg.Wait()
		if asked > 7 {
			t.Errorf("other nodes were asked %d times in 100 ms, by rounds of 20 ms", asked)
		}
		if len(r.groups) != 0 {
			t.Error("groups are kept: " + fmt.Sprint(r.groups))
		}
	})
}
