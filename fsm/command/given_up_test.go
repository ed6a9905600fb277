package command

import (
	"bytes"
	"testing"
)

func TestGivenUpFormats(t *testing.T) {
	resume := AppendTransactionResume(nil, &TransactionResume{Copy: 258, Record: []byte("r")})
	if want := "\x2e\x01\x00\x00\x00\x09\x00\x00\x00\x00\x00\x00\x01\x02r"; string(resume) != want {
		t.Errorf("got %q, want %q", resume, want)
	}
	adopt, err := AppendJSON(nil, KindTransactionAdopt, TransactionAdopt{Half: 7, Copy: 2})
	if want := "\x2d\x01\x00\x00\x00\x13" + `{"half":7,"copy":2}`; string(adopt) != want || err != nil {
		t.Errorf("got %q, %v; want %q", adopt, err, want)
	}
	if KindTransactionAdopt.AllowedAt(5) || KindTransactionResume.AllowedAt(5) {
		t.Error("a node of feature level 5 would get a command that it does not know")
	}
}

func FuzzTransactionResume(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x00\x00\x01\x02r"))
	f.Add([]byte("\xff\x00\x00\x00\x00\x00\x01\x02r"))
	f.Add([]byte("\x00\x00\x00\x00\x00\x00\x01\x02"))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := Command{Payload: b}.TransactionResume()
		if err == nil && (r.Copy < 0 || !bytes.Equal(AppendTransactionResume(nil, &r)[commandHead:], b)) {
			t.Errorf("%q is read as %+v", b, r)
		}
	})
}
