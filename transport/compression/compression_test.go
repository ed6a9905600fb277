package compression

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"raftmq/commitlog/record"
)

// Bodies as RocketMQ 5.3.3 compresses them (CompressorFactory.getCompressor(type).compress(body, 5)).
func TestBody(t *testing.T) {
	var want strings.Builder
	for i := range 40 {
		fmt.Fprintf(&want, "Grüße, message %d; ", i%5)
	}
	const (
		lz4Body = "04224d1860707338000000fd054772c3bcc39f652c206d65737361676520303b2014001f311400001f321400001f3314" +
			"00001f341400000f6400ffff95506520343b2000000000"
		zstdBody = "28b52ffd0058c40300d4034772c3bcc39f652c206d65737361676520303b203132333430313233343031323334303132" +
			"333430313233343031323334303132333430313233343b202720e0e7892497b044924b5822c9252c91e412964872094b" +
			"24b9842522b98425925cc212492e61892497b044924b5822c9252c119d5c372726010000"
		zlibBody = "785e732f3abce7f0fc541d85dcd4e2e2c4f45405036b05777431432c624658c48cb1889960111bb563d48e2162070042" +
			"aa3a98"
	)
	for _, test := range []struct {
		name    string
		sysFlag int32
		body    string
	}{{"LZ4", 0x101, lz4Body}, {"Zstd", 0x201, zstdBody}, {"zlib", 0x301, zlibBody}, {"zlib of 4.x", 0x1, zlibBody}} {
		t.Run(test.name, func(t *testing.T) {
			body, err := hex.DecodeString(test.body)
			if err != nil {
				t.Fatal(err)
			}
			m := record.Message{SysFlag: test.sysFlag, Body: body}
			if got, err := Body(&m, 0); string(got) != want.String() || err != nil {
				t.Errorf("%q, %v", got, err)
			}
			m.Body = body[:len(body)/2]
			if _, err := Body(&m, 0); err == nil {
				t.Error("half a body was taken")
			}
			m.SysFlag ^= 0x400
			if _, err := Body(&m, 0); err == nil {
				t.Error("an unknown type was taken")
			}
		})
	}
}
