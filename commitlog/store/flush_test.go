package store

import "testing"

func TestWaitForFlushedBytesEndsAtOnce(t *testing.T) {
	s := open(t, quiet(t, t.TempDir()))
	apply(t, s, 1, command{topic: "A", bodies: [][]byte{body(100)}})
	settle(t, s)
	if err := s.FlushAll(); err != nil {
		t.Fatal(err)
	}
	_, end := s.LogRange()
	ended := make(chan error, 1)
	s.WaitFlushed(end, func(err error) { ended <- err })
	if len(ended) == 0 || <-ended != nil {
		t.Error("the wait for the flushed end of the log has not succeeded at once")
	}
}
