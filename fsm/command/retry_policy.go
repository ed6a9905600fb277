package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"
)

// MaxRetryDelay is the longest pause before a retry: a gRPC client cannot make a message invisible for longer.
const MaxRetryDelay = 12 * time.Hour

// RetryPolicy says how long a push consumer over gRPC pauses after the failures of a message.
type RetryPolicy struct {
	// Delays follow the first, the second and further failures. The last one is repeated.
	Delays []time.Duration `json:"delays"`
	// Multiplier is not 0 if each delay is that many times the one before it, up to the last one.
	Multiplier int64 `json:"multiplier,omitempty"`
}

// DefaultRetryPolicy returns the policy of a group that has none, which is RocketMQ's.
func DefaultRetryPolicy() RetryPolicy {
	const s, m = time.Second, time.Minute
	return RetryPolicy{Delays: []time.Duration{s, 5 * s, 10 * s, 30 * s, m, 2 * m, 3 * m, 4 * m, 5 * m, 6 * m, 7 * m,
		8 * m, 9 * m, 10 * m, 20 * m, 30 * m, 60 * m, 120 * m}}
}

// groupRetryPolicy is RocketMQ's GroupRetryPolicy. Times are in milliseconds.
type groupRetryPolicy struct {
	Customized  *customizedPolicy  `json:"customizedRetryPolicy,omitempty"`
	Exponential *exponentialPolicy `json:"exponentialRetryPolicy,omitempty"`
	Type        string             `json:"type"`
}

type customizedPolicy struct {
	Next []int64 `json:"next"`
}

type exponentialPolicy struct{ Initial, Max, Multiplier *int64 }

// maxRetryDelays bounds a list of delays, which every consumer of the group is sent.
const maxRetryDelays = 1024

// ParseRetryPolicy reads the groupRetryPolicy of a group's settings, which may be empty. Delays are cut to
// MaxRetryDelay. With an error it returns the default policy.
func ParseRetryPolicy(text []byte) (RetryPolicy, error) {
	var in groupRetryPolicy
	var err error
	if len(text) > 0 {
		err = json.Unmarshal(text, &in)
	}
	p := DefaultRetryPolicy()
	switch {
	case err != nil:
		err = errors.New("allowed: a JSON object with a type, and a customizedRetryPolicy or an " +
			"exponentialRetryPolicy of whole numbers")
	case in.Type == "EXPONENTIAL" && in.Exponential != nil:
		p, err = in.Exponential.policy()
	case in.Type != "EXPONENTIAL" && in.Type != "CUSTOMIZED" && in.Type != "":
		err = fmt.Errorf("its type is %.40q, allowed are CUSTOMIZED and EXPONENTIAL", in.Type)
	case in.Type != "EXPONENTIAL" && in.Customized != nil && in.Customized.Next != nil:
		p, err = in.Customized.policy()
	}
	if err != nil {
		return DefaultRetryPolicy(), fmt.Errorf("groupRetryPolicy: %w", err)
	}
	return p, nil
}

func retryDelay(millis int64) time.Duration {
	return time.Duration(min(millis, MaxRetryDelay.Milliseconds())) * time.Millisecond
}

func (c *customizedPolicy) policy() (p RetryPolicy, err error) {
	if len(c.Next) == 0 || len(c.Next) > maxRetryDelays || slices.Min(c.Next) < 0 {
		return p, fmt.Errorf("it must have 1 to %d delays, and none may be negative", maxRetryDelays)
	}
	for _, millis := range c.Next {
		p.Delays = append(p.Delays, retryDelay(millis))
	}
	return p, nil
}

func (e *exponentialPolicy) policy() (p RetryPolicy, err error) {
	or := func(given *int64, otherwise int64) int64 {
		if given != nil {
			return *given
		}
		return otherwise
	}
	first, last, multiplier := or(e.Initial, 5_000), or(e.Max, 7_200_000), or(e.Multiplier, 2)
	if min(first, last) < 0 || multiplier < 1 {
		return p, errors.New("initial and max must not be negative, and multiplier must be at least 1")
	}
	most := MaxRetryDelay.Milliseconds() // it also keeps the products from overflowing
	last, p.Multiplier = min(last, most), min(multiplier, most)
	for millis, before := min(first, last), int64(-1); millis > before; {
		p.Delays = append(p.Delays, retryDelay(millis))
		before, millis = millis, min(millis*p.Multiplier, last)
	}
	return p, nil
}

// RetryPolicyText returns the groupRetryPolicy that has these delays.
func RetryPolicyText(delays []time.Duration) []byte {
	list := &customizedPolicy{}
	for _, d := range delays {
		list.Next = append(list.Next, d.Milliseconds())
	}
	text, _ := json.Marshal(groupRetryPolicy{Customized: list, Type: "CUSTOMIZED"}) // these types always encode
	return text
}
