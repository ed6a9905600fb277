package clientcall

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/membership/clients"
	"raftmq/transport/auth"
	"raftmq/transport/leader"
)

// memberConn is a consumer's connection that notes when it was notified.
type memberConn struct {
	id       uint64
	mu       sync.Mutex
	notified []time.Time
}

func (c *memberConn) ID() uint64                 { return c.id }
func (c *memberConn) RemoteAddr() netip.AddrPort { return netip.AddrPort{} }

func (c *memberConn) CheckTransaction(*record.Message) error { return nil }
func (c *memberConn) Signer() *auth.Signer                   { return nil }

func (c *memberConn) GroupChanged(group string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if group == "g" {
		c.notified = append(c.notified, time.Now())
	}
	return nil
}

// crowd is a notifier, in a bubble, whose group grows.
type crowd struct {
	calls   *Calls
	tables  *metadata.Tables
	groups  *clients.Registry
	members []*memberConn
}

func startCrowd(t *testing.T) *crowd {
	c := &crowd{tables: metadata.New(), groups: clients.NewRegistry(nil)}
	c.calls = New(Config{Clients: c.groups, Tables: c.tables, Leader: leader.New(leader.Config{}), Now: time.Now})
	c.groups.OnChange(c.calls.GroupChanged)
	return c
}

func (c *crowd) join() *memberConn {
	m := &memberConn{id: uint64(len(c.members) + 1)}
	c.members = append(c.members, m)
	c.heartbeat(m)
	return m
}

func (c *crowd) heartbeat(m *memberConn) {
	c.groups.Heartbeat(clients.Heartbeat{
		Client:    clients.Client{Conn: m, ID: fmt.Sprint("c", m.id)},
		Consumers: []clients.Consumer{{Group: "g"}},
	})
}

// TestNotifyAtOnce: consumers that come one soon after another are notified of each, before the
// newest has consumed much of what another one still consumes.
func TestNotifyAtOnce(t *testing.T) {
	for _, apart := range []time.Duration{0, time.Millisecond, 11 * time.Millisecond, 90 * time.Millisecond,
		700 * time.Millisecond} {
		t.Run(apart.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCrowd(t)
				for range 4 {
					c.join()
					joined := time.Now()
					time.Sleep(apart)
					synctest.Wait()
					if apart < 50*time.Millisecond {
						continue
					}
					for _, m := range c.members {
						if len(m.notified) == 0 || m.notified[len(m.notified)-1].Before(joined) {
							t.Fatalf("%d members: one was not notified within %v", len(c.members), apart)
						}
					}
				}
				joined := time.Now()
				c.groups.CloseConn(c.members[0].id)
				time.Sleep(20 * time.Millisecond)
				synctest.Wait()
				for _, m := range c.members[1:] {
					if m.notified[len(m.notified)-1].Before(joined) {
						t.Error("a member was not notified that another one left")
					}
				}
			})
		})
	}
}

// TestNotifyBeforeTheAnswer: the members of a calm group are notified while the heartbeat of the new one is handled. It
// takes over their queues when that is answered.
func TestNotifyBeforeTheAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCrowd(t)
		for range 5 {
			before := time.Now()
			c.join()
			for _, m := range c.members { // nothing else has run since
				if len(m.notified) == 0 || m.notified[len(m.notified)-1].Before(before) {
					t.Fatalf("%d members: one is not notified when the heartbeat is answered", len(c.members))
				}
			}
			time.Sleep(NotifyPause(len(c.members)) + time.Millisecond)
		}
	})
}

// TestNotifyTogether: members that come at the same instant, each on a goroutine of its own, all hear of the last one
// when the pause of a group of that size has ended, not later.
func TestNotifyTogether(t *testing.T) {
	for _, size := range []int{2, 3, 20} {
		synctest.Test(t, func(t *testing.T) {
			c := startCrowd(t)
			for i := range size {
				m := &memberConn{id: uint64(i + 1)}
				c.members = append(c.members, m)
				go c.heartbeat(m)
			}
			synctest.Wait()
			time.Sleep(NotifyPause(size))
			synctest.Wait()
			for _, m := range c.members {
				if len(m.notified) == 0 {
					t.Errorf("one of %d is not notified", size)
				}
			}
		})
	}
}

// TestNotifyCrowd is the server's part of F75: the notifications of a group that grows to hundreds
// are limited, and the last change is notified soon.
func TestNotifyCrowd(t *testing.T) {
	for _, size := range []int{50, 200, 1000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCrowd(t)
				for range size {
					c.join()
					time.Sleep(time.Second / time.Duration(size))
				}
				last := time.Now()
				time.Sleep(time.Minute)
				synctest.Wait()
				var all []time.Time
				for _, m := range c.members {
					all = append(all, m.notified...)
				}
				if limit := max(1000, 4*size); len(all) > limit {
					t.Errorf("%d notifications, more than %d", len(all), limit)
				}
				if newest := slices.MaxFunc(all,
					time.Time.Compare); newest.Before(last.Add(-time.Second/time.Duration(size))) ||
					newest.After(last.Add(notifyMaxPause)) {
					t.Errorf("the last notification came %v after the last member", newest.Sub(last))
				}
			})
		})
	}
}

func TestNotifyUnwanted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCrowd(t)
		off := command.DefaultGroup("g")
		off.NotifyConsumerIDsChangedEnable = false
		if err := c.tables.PutGroup(command.GroupPut{Group: off}); err != nil {
			t.Fatal(err)
		}
		m := c.join()
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(m.notified) != 0 {
			t.Error("notified although the group is set not to be")
		}
	})
}
