package client

import (
	"bytes"
	"reflect"
	"testing"

	"raftmq/transport/remoting"
	"raftmq/transport/signature"
)

// TestSignedSends: each is the unsigned request with a valid signature, also when its fields grow and shrink.
func TestSignedSends(t *testing.T) {
	decode := func(frame []byte) (cmd remoting.Command) {
		if err := remoting.DecodeFrame(frame[remoting.LengthSize:], &cmd, new([]byte)); err != nil {
			t.Fatal(err)
		}
		return cmd
	}
	for _, style := range []remoting.RequestStyle{{}, {Serialize: remoting.SerializeRocketMQ, OneWay: true}} {
		s := Credentials{AccessKey: "billing", SecretKey: "secret"}.Frames()
		h := remoting.SendHeader{ProducerGroup: []byte("g"), Topic: []byte("orders"), DefaultTopic: []byte("TBW102")}
		var frame []byte
		for _, n := range []int32{1, 1000, 7} {
			body := bytes.Repeat([]byte("k\x01v\x02"), int(n))
			h.QueueID, h.BornTimestamp, h.Properties = n, int64(n)<<20, body[:2+n]
			frame = s.AppendSend(frame[:0], style, n, &h, body)
			got, want := decode(frame), decode(style.AppendSend(nil, n, &h, body))
			if !signature.NewKey("secret").Verify(&got, new(signature.Variant)) {
				t.Errorf("wrong signature: %q", frame)
			}
			if !reflect.DeepEqual(got.Ext[:len(want.Ext)], want.Ext) || !bytes.Equal(got.Body, body) ||
				got.Code != want.Code || got.Opaque != n || got.Flag != want.Flag || got.Serialize != want.Serialize {
				t.Errorf("got %+v, want %+v", got, want)
			}
		}
		if n := testing.AllocsPerRun(100, func() { s.AppendSend(frame[:0], style, 1, &h, nil) }); n > 0 {
			t.Errorf("%v allocations for a send", n)
		}
	}
}
