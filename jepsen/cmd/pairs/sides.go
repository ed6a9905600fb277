package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// send is a message that both sides send.
type send struct {
	producer, key string
	began         time.Time
}

// side is the clients with one way to the cluster, and what they have seen.
type side struct {
	name        string
	nameServers []string
	// producers make one send, and call ended for it.
	producers map[string]func(topic, key string, bytes int)
	consumers []string

	outcomes   sync.Map // by key: an error or nil
	deliveries sync.Map // by delivery: the time of the first delivery
}

type delivery struct{ consumer, key string }

func newSide(name string, nameServers ...string) *side {
	return &side{name: name, nameServers: nameServers, producers: map[string]func(string, string, int){}}
}

// own returns this side's name of a topic or a client.
func (s *side) own(name string) string { return s.name + "-" + name }

func (s *side) ended(key string, err error) { s.outcomes.Store(key, err) }

func (s *side) received(consumer, key string) {
	s.deliveries.LoadOrStore(delivery{consumer, key}, time.Now())
}

var errOpen = errors.New("the send has not ended")

func (s *side) outcome(m send) error {
	outcome, ended := s.outcomes.Load(m.key)
	if !ended {
		return errOpen
	}
	err, _ := outcome.(error)
	return err
}

// got returns the keys that a consumer has received, and their longest delay.
func (s *side) got(consumer string, sends []send) (keys []string, delay time.Duration) {
	for _, m := range sends {
		if at, ok := s.deliveries.Load(delivery{consumer, m.key}); ok {
			keys = append(keys, m.key)
			delay = max(delay, at.(time.Time).Sub(m.began))
		}
	}
	return keys, delay
}

// hasAll reports whether all sends have succeeded and have reached all consumers.
func (s *side) hasAll(sends []send) bool {
	for _, consumer := range s.consumers {
		if keys, _ := s.got(consumer, sends); len(keys) < len(sends) {
			return false
		}
	}
	return len(s.failures(sends)) == 0
}

// isSettled reports whether each send has failed or has reached all consumers.
func (s *side) isSettled(sends []send) bool {
	return s.hasAll(slices.DeleteFunc(slices.Clone(sends), func(m send) bool {
		err := s.outcome(m)
		return err != nil && !errors.Is(err, errOpen)
	}))
}

func (s *side) failures(sends []send) (failures []error) {
	for _, m := range sends {
		if err := s.outcome(m); err != nil {
			failures = append(failures, err)
		}
	}
	return failures
}

// report prints each pair of clients, and returns an error for each pair in which the gateway is worse.
func (s *site) report(title string, sends []send) (worse error) {
	fmt.Printf("%s %-32s %16s %16s\n", time.Now().Format(time.TimeOnly), title, s.direct.name, s.gateway.name)
	const row = "  %-39s %16v %16v\n"
	for _, producer := range slices.Sorted(maps.Keys(s.direct.producers)) {
		own := slices.DeleteFunc(slices.Clone(sends), func(m send) bool { return m.producer != producer })
		if len(own) == 0 {
			continue
		}
		direct, gateway := s.direct.failures(own), s.gateway.failures(own)
		fmt.Printf(row, fmt.Sprint(producer, ": failed of ", len(own)), len(direct), len(gateway))
		if len(gateway) > len(direct) {
			worse = errors.Join(worse, fmt.Errorf("%s: %s fails more sends: %w", title, producer, gateway[0]))
		}
	}
	deliveries := 0
	for _, consumer := range s.direct.consumers {
		direct, directDelay := s.direct.got(consumer, sends)
		gateway, gatewayDelay := s.gateway.got(consumer, sends)
		deliveries += len(direct) + len(gateway)
		fmt.Printf(row, fmt.Sprint(consumer, ": received of ", len(sends)),
			fmt.Sprintf("%d in %.1f s", len(direct), directDelay.Seconds()),
			fmt.Sprintf("%d in %.1f s", len(gateway), gatewayDelay.Seconds()))
		missed := slices.DeleteFunc(direct, func(key string) bool { return slices.Contains(gateway, key) })
		if len(missed) > 0 {
			worse = errors.Join(worse,
				fmt.Errorf("%s: %s misses %d messages, such as %s", title, consumer, len(missed), missed[0]))
		}
	}
	if deliveries == 0 {
		return fmt.Errorf("%s: neither side has received anything", title)
	}
	return worse
}
