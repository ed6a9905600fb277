package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// scene is one case. Its parent topic and its consumer group have its name, and its consumers begin with that name.
// After the first error, its methods do nothing.
type scene struct {
	sdk, name string
	driver    *driver
	inbox     *inbox
	err       error
}

// inbox has all deliveries of a driver.
type inbox struct {
	mu  sync.Mutex
	all []delivery
}

func (in *inbox) add(m delivery) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.all = append(in.all, m)
}

// liteChecks runs the cases that an SDK has the calls for.
func liteChecks(sdk string, command []string) {
	in := &inbox{}
	d := startDriver(command, in.add)
	status := 0
	for _, c := range liteCases {
		if c.sdks != "" && !strings.Contains(c.sdks, sdk) {
			continue
		}
		s := &scene{sdk: sdk, name: sdk + "-lite-" + c.name, driver: d, inbox: in}
		s.err = raftmq("topic create " + s.name + " --queues 2 --message-type lite")
		if s.err == nil {
			s.err = raftmq("group set " + s.name + " --lite-parent " + s.name + " " + c.groupFlags)
		}
		c.run(s)
		if s.err != nil {
			fmt.Println("   FAILED ", c.name, s.err)
			status = 1
		} else {
			fmt.Println("   ok     ", c.name)
		}
	}
	os.Exit(status)
}

// do gives a command to a consumer, or to the producer if the consumer is "".
func (s *scene) do(command, consumer string, words ...string) {
	if s.err == nil {
		s.err = s.driver.run(append([]string{command, s.name + consumer}, words...)...)
	}
}

func (s *scene) start(kind, consumer string, names ...string) {
	s.do(kind, consumer, s.name, s.name)
	for _, name := range names {
		s.do("subscribe", consumer, name)
	}
}

func (s *scene) send(name, bodies string) {
	for body := range strings.FieldsSeq(bodies) {
		s.do("send", "", name, body)
	}
}

// got returns the deliveries of a name to a consumer, or to all consumers for "".
func (s *scene) got(consumer, name string) []delivery {
	s.inbox.mu.Lock()
	defer s.inbox.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.inbox.all), func(m delivery) bool {
		return m.name != name || !strings.HasPrefix(m.consumer, s.name+consumer)
	})
}

// expect waits until a consumer has got exactly these bodies of a name since its start.
func (s *scene) expect(consumer, name, bodies string) {
	want, end := strings.Fields(bodies), time.Now().Add(patience)
	for s.err == nil && len(s.got(consumer, name)) < len(want) && time.Now().Before(end) {
		time.Sleep(10 * time.Millisecond)
	}
	var got []string
	for _, m := range s.got(consumer, name) {
		got = append(got, m.body)
	}
	s.check(slices.Equal(got, want), "consumer %q has got %v of %s, want %v", consumer, got, name, want)
}

func (s *scene) check(ok bool, format string, args ...any) {
	if s.err == nil && !ok {
		s.err = fmt.Errorf(format, args...)
	}
}
