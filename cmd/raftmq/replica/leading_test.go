package replica

import (
	"context"
	"testing"
	"testing/synctest"
)

// TestLeadershipThatIsBackAtOnce: a loop that has not noticed yet that leadership was gone is not
// joined by another one.
func TestLeadershipThatIsBackAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l leaderLoops
		slow, quick := make(chan string, 9), make(chan string, 9)
		busy := make(chan struct{})
		loops := []func(context.Context){
			func(ctx context.Context) {
				slow <- "begins"
				<-ctx.Done()
				<-busy
				slow <- "ends"
			},
			func(ctx context.Context) {
				quick <- "begins"
				<-ctx.Done()
				quick <- "ends"
			},
		}
		check := func(what string, c chan string, want ...string) {
			t.Helper()
			synctest.Wait()
			for _, w := range want {
				select {
				case got := <-c:
					if got != w {
						t.Errorf("%s: it %s, want %s", what, got, w)
					}
				default:
					t.Errorf("%s: nothing, want: it %s", what, w)
				}
			}
			if len(c) > 0 {
				t.Errorf("%s: then it %s", what, <-c)
			}
		}
		l.start(t.Context(), loops...)
		l.start(t.Context(), loops...)
		check("started twice", slow, "begins")
		check("started twice", quick, "begins")
		l.stop()
		l.start(t.Context(), loops...)
		check("back at once", slow)
		check("back at once", quick, "ends", "begins")
		close(busy)
		check("the former has ended", slow, "ends", "begins")
		l.stop()
		l.wg.Wait()
		check("stopped", slow, "ends")
		check("stopped", quick, "ends")
	})
}
