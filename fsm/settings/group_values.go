package settings

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/quantity"
	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// retryDelays converts a groupRetryPolicy that is a list of delays.
var retryDelays = Codec[json.RawMessage]{
	Form: Form{Type: List, Allowed: "times from 0s to 12h with commas, or default"},
	Format: func(text json.RawMessage) string {
		policy, err := command.ParseRetryPolicy(text)
		if err != nil || policy.Multiplier != 0 {
			return ""
		}
		if slices.Equal(policy.Delays, command.DefaultRetryPolicy().Delays) {
			return "default"
		}
		delays := make([]string, len(policy.Delays))
		for i, d := range policy.Delays {
			delays[i] = quantity.FormatDuration(d)
		}
		return strings.Join(delays, ",")
	},
	Parse: func(text string) (json.RawMessage, error) {
		if strings.EqualFold(text, "default") {
			return nil, nil
		}
		var delays []time.Duration
		for _, element := range SplitList(text) {
			d, err := quantity.ParseDuration(element)
			if err != nil || d > command.MaxRetryDelay {
				return nil, ErrNotAllowed
			}
			delays = append(delays, d)
		}
		if len(delays) == 0 {
			return nil, ErrNotAllowed
		}
		policy := command.RetryPolicyText(delays)
		_, err := command.ParseRetryPolicy(policy)
		return policy, err
	},
}

// retryPolicy converts any other groupRetryPolicy. The leader checks its content, because a consumer group may keep an
// unusable policy that it has already.
var retryPolicy = Codec[json.RawMessage]{
	Form: Form{Type: Text, Allowed: "RocketMQ's groupRetryPolicy as JSON, in quotes"},
	Format: func(policy json.RawMessage) string {
		var text bytes.Buffer
		if retryDelays.Format(policy) == "" {
			_ = json.Compact(&text, policy) // It has come as JSON.
		}
		return text.String()
	},
	Parse: func(text string) (json.RawMessage, error) {
		if !json.Valid([]byte(text)) {
			return nil, ErrNotAllowed
		}
		return json.RawMessage(text), nil
	},
}

var popOrPull = Codec[bool]{
	Form: Form{Allowed: "pop, pull"},
	Format: func(pop bool) string {
		if pop {
			return "pop"
		}
		return "pull"
	},
	Parse: func(text string) (bool, error) {
		mode, err := oneOf("pop", "pull").Parse(text)
		return mode == "pop", err
	},
}

// ofModes returns the Value of one field of all modes. It lists no topic whose field has the text unlisted, and it
// changes only the topics that it is given.
func ofModes(field Value[Mode], unlisted string) Value[Group] {
	form := Form{Type: ByTopic, Allowed: "TOPIC=VALUE with commas, where the values are: " + field.Allowed}
	get := func(g *Group) string {
		var pairs []string
		for _, topic := range slices.Sorted(maps.Keys(g.Modes)) {
			mode := g.Modes[topic]
			if text := field.Get(&mode); text != unlisted {
				pairs = append(pairs, topic+"="+text)
			}
		}
		return strings.Join(pairs, ",")
	}
	set := func(g *Group, text string) error {
		modes := map[string]Mode{}
		maps.Copy(modes, g.Modes)
		for _, pair := range SplitList(text) {
			topic, value, found := strings.Cut(pair, "=")
			if !found {
				return errors.New("allowed: " + form.Allowed)
			}
			if !record.ValidTopic(topic) {
				return fmt.Errorf("allowed in a name: up to %d letters, digits and %% | _ -", record.MaxTopicLen)
			}
			mode := modes[topic]
			if err := field.Set(&mode, value); err != nil {
				return err
			}
			modes[topic] = mode
		}
		g.Modes = modes
		return nil
	}
	return Value[Group]{Form: form, Get: get, Set: set}
}
