package migration_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/adminclient/migration"
	"raftmq/transport/remoting"
)

func TestMigrationDoesNotWaitForFilteredMessages(t *testing.T) {
	for flag, subscription := range map[string]remoting.SubscriptionData{
		"pause": {ExpressionType: remoting.ExpressionTag, SubString: "Aa", TagsSet: []string{"Aa"}},
		"":      {ExpressionType: "SQL92", SubString: "TAGS = 'Aa'"},
	} {
		withSite(t, version5, func(s *site) {
			s.host.Change(func(h *hostState) {
				subscribe(h, "billing", remoting.Clustering)
				h.Online["billing"].SubscriptionTable["clicks"] = subscription
				h.RunningInfo = map[string]string{"c1": runningInfo(subscription, 0)}
				for _, tag := range []string{"C", "C", "Aa", "C", "BB", "C"} { // Aa and BB have the same hash code.
					h.Store("clicks", "", "TAGS", tag)
				}
			})
			r := s.plan("clicks", here, flag)
			r.beat = wire.HeartbeatBody("c1", "billing", "clicks")
			r.sticks("4 of group billing")
			s.host.Change(func(h *hostState) { h.Commit("billing", "clicks", 3) })
			r.finish()
			s.routeIs("clicks", "broker-a=0 peer-a=6")
			s.says(s.list().Brokers[0], "topics: kept")
		})
	}
}

// runningInfo is the response of a consumer of clicks.
func runningInfo(s remoting.SubscriptionData, offset int) string {
	s.Topic = "clicks"
	encoded, _ := json.Marshal(s)
	const queue = `{"brokerName":"broker-a","queueId":0,"topic":"clicks"}`
	return fmt.Sprintf(`{"mqTable":{%s:{"commitOffset":%d}},"subscriptionSet":[%s]}`, queue, offset, encoded)
}

func TestMigrationUsesEachMembersOwnFilter(t *testing.T) {
	tagged := func(tag string) remoting.SubscriptionData {
		return remoting.SubscriptionData{ExpressionType: remoting.ExpressionTag, SubString: tag, TagsSet: []string{tag}}
	}
	for _, model := range []string{remoting.Broadcasting, remoting.Clustering} {
		t.Run(model, func(t *testing.T) {
			withSite(t, version5, func(s *site) {
				s.host.Change(func(h *hostState) {
					subscribe(h, "billing", model)
					online := h.Online["billing"]
					online.ConnectionSet = append(online.ConnectionSet, remoting.Connection{ClientID: "c2"})
					online.SubscriptionTable["clicks"] = tagged("B")
					h.Online["billing"] = online
					h.RunningInfo = map[string]string{
						"c1": runningInfo(tagged("B"), 0),
						"c2": runningInfo(tagged("A"), 0),
					}
					for _, tag := range []string{"C", "A", "C"} {
						h.Store("clicks", "", "TAGS", tag)
					}
				})
				r := s.plan("clicks", here, "now")
				r.sticks("2 of group billing")
				s.host.Change(func(h *hostState) { delete(h.RunningInfo, "c2") })
				r.sticks("3 of group billing")
				s.host.Change(func(h *hostState) {
					h.RunningInfo["c2"] = runningInfo(tagged("A"), 2)
					h.Commit("billing", "clicks", 2)
				})
				r.finish()
			})
		})
	}
}

// givesUp advances a move for eight minutes, changes RocketMQ before each step, and reports whether the pause is stuck.
func (r *run) givesUp(change func(*hostState)) bool {
	for range 16 {
		time.Sleep(30 * time.Second)
		r.host.Change(change)
		r.migration.Advance(r.ctx, r.moves)
	}
	return errors.Is(r.moves[0].Err, migration.ErrPauseStuck)
}

func TestPauseWithoutProgressReopensTheFormerShares(t *testing.T) {
	testkit.TooSlowForRace(t)
	idle := func(*hostState) {}
	ignoreRoutes := func(h *hostState) { h.Store("clicks", "") }
	for name, c := range map[string]struct {
		list, resumeOn string
		applications   func(*hostState)
		route, says    string
	}{
		"stuck consumer": {"", "", idle, "broker-a=6 peer-a=4", "1 of group billing; sends go to broker-a again"},
		"endless sends":  {"", "", ignoreRoutes, "broker-a=6 peer-a=4", "the last messages to arrive"},
		"ordered":        {"broker-a:3", "", idle, "broker-a=6 peer-a=4 broker-a:3", "again"},
		"continued":      {"", here, idle, "broker-a=6 peer-a=4", "again"},
		"reversed":       {"", there, idle, "broker-a=6 peer-a=4", "again"},
		"list is lost":   {"broker-a:3", here, idle, "broker-a=4 peer-a=4 peer-a:0", "are not known"},
	} {
		t.Run(name, func(t *testing.T) {
			withSite(t, version5, func(s *site) {
				for _, n := range s.names {
					n.Take(wire.Request(remoting.RequestPutKVConfig, nil, "key", "clicks", "value", c.list))
				}
				r := s.plan("clicks", here, "pause").reach(migration.StagePause)
				s.host.Change(ignoreRoutes)
				if c.resumeOn != "" {
					r = s.plan("clicks", c.resumeOn, "pause")
				}
				if !r.givesUp(c.applications) {
					s.Fatalf("the pause goes on: %s %v", r.moves[0].WaitsFor, r.moves[0].Err)
				}
				s.says(r.moves[0].Err, c.says)
				s.routeIs("clicks", c.route)
				if !r.moves[0].Paused() {
					s.plan("clicks", there).finish()
				}
			})
		})
	}
}

func TestPauseWaitsForASlowConsumer(t *testing.T) {
	withSite(t, version5, func(s *site) {
		r := s.plan("clicks", here, "pause").reach(migration.StagePause)
		for range 20 {
			s.host.Change(func(h *hostState) { h.Store("clicks", "") })
		}
		if r.givesUp(func(h *hostState) { h.Offsets["clicks@billing"][0]++ }) {
			s.Fatal(r.moves[0].Err)
		}
		s.says(r.moves[0].WaitsFor, "4 of group billing")
	})
}

func TestMigrationTakesNoSendsFromAZone(t *testing.T) {
	withSite(t, version5, func(s *site) {
		s.plan("kept", here+" "+there).finish()
		s.names[1].SetZone(there, "east")
		for _, r := range []*run{s.plan("clicks", here), s.plan("clicks", here+" "+there), s.plan("kept", here)} {
			s.says(r.moves[0].Refusals, `broker-a is in the zone "east"`)
		}
		s.plan("kept", there).finish()
	})
}
