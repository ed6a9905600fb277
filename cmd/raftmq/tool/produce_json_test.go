package tool

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/record"
	"raftmq/transport/adminclient"
)

var badJSONLines = map[string]string{
	`hello`:                                            `hello: it does not begin with {; allowed: one JSON object per line`,
	`{`:                                                "as jq -c writes them",
	`[{"body":"a"}]`:                                   "jq -c '.[]'",
	`{"body":"\\ud800 \ud83d\ude42 \udcc3"}`:           `\udcc3 is half a character`,
	`{"body":"a"} {"body":"b"}`:                        "more follows",
	`{"body":"a","body":"b"}`:                          `has "body" twice`,
	`{"body":"a","key":"k"}`:                           `no field "key" (did you mean keys?); allowed: body,`,
	`{"body":{"id":7}}`:                                `body is {"id":7}; allowed: a text in quotes`,
	`{"tag":"t"}`:                                      "has no body",
	`{"bodyBase64":"!!"}`:                              `bodyBase64 is "!!"; allowed: a text in base64`,
	`{"body":"edited","bodyBase64":"/w=="}`:            "the same as bodyBase64",
	`{"body":"a","truncated":true}`:                    "whole body",
	`{"body":"a","flag":4294967296}`:                   "flag is 4294967296",
	`{"body":"a","queue":-4}`:                          "queue is -4",
	`{"body":"a","keys":["k"]}`:                        `keys is ["k"]`,
	`{"body":"a","tag":"t\u0002DELAY"}`:                "separator",
	`{"body":"a","properties":{"n":1}}`:                `property "n" is 1`,
	`{"body":"a","properties":"n=1"}`:                  "an object of names and texts",
	"{\"body\":\"caf\xe9\"}":                           "not UTF-8",
	`{"body":"a","tag":"x","properties":{"TAGS":"y"}}`: "the same as the property TAGS",
}

func TestBadJSONLines(t *testing.T) {
	for text, want := range badJSONLines {
		if _, err := parseJSONLine(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// The line is a dead letter as version 0.2.0 exports it.
func TestJSONLineOfARelease(t *testing.T) {
	m, err := parseJSONLine(`{"topic":"%DLQ%g","queue":0,"offset":3,"id":"7F00000100002694000000000000020A",` +
		`"born":"2026-12-24T22:09:44.473Z","bornHost":"127.0.0.1:4000","stored":"2026-12-24T22:09:44.501Z",` +
		`"broker":"b",` +
		`"reconsumeTimes":17,"tag":"t","keys":"a b","properties":{"CLUSTER":"C","DELAY":"18","KEYS":"a b",` +
		`"RETRY_TOPIC":"orders","TAGS":"t","UNIQ_KEY":"U","own":"1"},"compression":"zlib","body":"\ufffd\ufffd\u0000",` +
		`"bodyBase64":"//4A"}`)
	text, leftOut := m.wire([]byte("TAGS\x01new"), false)
	if err != nil || m.body != "\xff\xfe\x00" || strings.Join(leftOut, " ") != "DELAY RETRY_TOPIC" ||
		strings.TrimSuffix(string(text), "\x02") != "KEYS\x01a b\x02own\x011\x02TAGS\x01new" {
		t.Errorf("%q, %q, %q, %v", m.body, text, leftOut, err)
	}
}

func FuzzJSONLine(f *testing.F) {
	for text := range badJSONLines {
		f.Add(text)
	}
	f.Add(`{"body":"a","properties":{"n":"\ufffd"},"propertiesBase64":"bgH/"}`)
	f.Fuzz(func(t *testing.T, text string) {
		m, err := parseJSONLine(text)
		if err != nil {
			return
		}
		wire, _ := m.wire(nil, true)
		record.RangeProperties(wire, func(name, value []byte) bool {
			if has, ok := m.properties[string(name)]; !ok || has != string(value) {
				t.Errorf("%s gives the property %q=%q", text, name, value)
			}
			return true
		})
	})
}

// Whatever message is printed as JSON is read back with the same bytes.
func FuzzJSONRoundTrip(f *testing.F) {
	f.Add([]byte("a\nb\u2028\u202e"), "k", "订单", int32(0))
	f.Add([]byte("\xff\x00\xef\xbf\xbd"), "\xc4\xe3", "\xb6\xa9", int32(-7))
	f.Fuzz(func(t *testing.T, body []byte, name, tag string, flag int32) {
		if len(body) == 0 || name == "" || len(name+tag) > 1000 || strings.ContainsAny(name+tag, "\x01\x02") {
			return
		}
		stored := record.Message{Topic: []byte("t"), Body: body, Flag: flag}
		stored.Properties = record.AppendProperty(record.AppendProperty(nil, name, "v"), record.PropertyTags, tag)
		read, err := adminclient.DecodeMessages(record.Append(nil, &stored))
		if err != nil {
			t.Fatal(err)
		}
		text, err := result.EncodeJSON(&read[0], "")
		if err != nil || !json.Valid(text) {
			t.Fatal(err)
		}
		m, err := parseJSONLine(string(text))
		if err != nil || m.body != string(body) || m.flag != flag || !maps.Equal(m.properties, read[0].Properties) {
			t.Errorf("%s: %+v, %v", text, m, err)
		}
	})
}
