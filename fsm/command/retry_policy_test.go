package command

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

const (
	customized  = `{"type":"CUSTOMIZED","customizedRetryPolicy":`
	exponential = `{"type":"EXPONENTIAL","exponentialRetryPolicy":`
)

// retryPolicies are texts, and what they mean; "" stands for the default policy.
var retryPolicies = map[string]string{
	``:                      "",
	`null`:                  "",
	`{"type":"CUSTOMIZED"}`: "",
	customized + `{}}`:      "",

	`{"type":"EXPONENTIAL","customizedRetryPolicy":{"next":[1]}}`: "",
	`{"customizedRetryPolicy":{"next":[1]}}`:                      "{[1ms] 0}",

	customized + `{"next":[20000,0,86400000]}}`:         "{[20s 0s 12h0m0s] 0}",
	exponential + `{"max":30000}}`:                      "{[5s 10s 20s 30s] 2}",
	exponential + `{"initial":1000,"multiplier":1}}`:    "{[1s] 1}",
	exponential + `{"initial":9000,"max":2000}}`:        "{[2s] 2}",
	exponential + `{"multiplier":9223372036854775807}}`: "{[5s 2h0m0s] 43200000}",

	`{"type":"LINEAR"}`:               "refused",
	customized + `{"next":[]}}`:       "refused",
	customized + `{"next":[-1]}}`:     "refused",
	exponential + `{"multiplier":0}}`: "refused",
}

func TestParseRetryPolicy(t *testing.T) {
	for text, want := range retryPolicies {
		p, err := ParseRetryPolicy([]byte(text))
		if (err != nil) != (want == "refused") {
			t.Errorf("%s: %v", text, err)
		}
		if want == "" || want == "refused" {
			want = fmt.Sprint(DefaultRetryPolicy())
		}
		if got := fmt.Sprint(p); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
	const want = `{"customizedRetryPolicy":{"next":[20000,60000]},"type":"CUSTOMIZED"}`
	if got := RetryPolicyText([]time.Duration{20 * time.Second, time.Minute}); string(got) != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func FuzzRetryPolicy(f *testing.F) {
	for text := range retryPolicies {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		p, _ := ParseRetryPolicy(text)
		again, err := ParseRetryPolicy(RetryPolicyText(p.Delays))
		if err != nil || !slices.Equal(again.Delays, p.Delays) || slices.Max(p.Delays) > MaxRetryDelay {
			t.Fatalf("%v became %v, %v", p, again, err)
		}
	})
}
