package store

import "testing"

func TestAResultWhoseMessagesWereAllSkippedIsReleasedByItsNextRead(t *testing.T) {
	s := open(t, quiet(t, t.TempDir()))
	var res GetResult
	defer res.Release()
	apply(t, s, 1, command{topic: "A", bodies: [][]byte{body(50)}})
	settle(t, s)
	s.Get(&GetRequest{Topic: []byte("A"), MatchProperties: func([]byte) bool { return false }}, &res)
	if res.Status != NoMatchedMessage {
		t.Fatalf("with the filter: %v", res.Status)
	}
	s.Get(&GetRequest{Topic: []byte("B")}, &res)
	if len(res.held) > 0 {
		t.Error("the result still holds the segment of the earlier read")
	}
}
