package adminclient

import (
	"strings"
	"testing"

	"raftmq/commitlog/record"
)

// FuzzBodyLimit: a limited body is the beginning of the whole one, and a text stays a text.
func FuzzBodyLimit(f *testing.F) {
	f.Add([]byte("€€€"), int32(0), uint8(3))
	f.Add([]byte("\x80\x80\x80"), int32(0), uint8(0))
	f.Add([]byte("\x78\x9c\x4b\x4c\x4a\x06\x00\x02\x4d\x01\x27"), int32(1), uint8(1))
	f.Add([]byte("\x04\x22\x4d\x18\x60\x70\x73"), int32(0x101), uint8(9))
	f.Add([]byte("\x28\xb5\x2f\xfd\x00\x58"), int32(0x201), uint8(9))
	f.Fuzz(func(t *testing.T, body []byte, sysFlag int32, n uint8) {
		m, limit := &record.Message{Body: body, SysFlag: sysFlag}, int(n)+1
		whole, cut := messageOf(m, 0), messageOf(m, limit)
		if len(cut.Body) > limit || whole.Problem == "" && (!strings.HasPrefix(whole.Body, cut.Body) ||
			cut.Truncated != (len(whole.Body) > limit) || whole.BodyBase64 == nil && cut.BodyBase64 != nil) {
			t.Errorf("limit %d: %+v of %+v", limit, cut, whole)
		}
	})
}
