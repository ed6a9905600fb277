package migration_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/adminclient"
	"raftmq/transport/adminclient/migration"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	version4 = remoting.Version4_9_4
	version5 = remoting.Version5_3_3
)

func TestMigrationThereAndBack(t *testing.T) {
	withSite(t, version5, func(s *site) {
		s.access.Credentials = client.Credentials{AccessKey: "operator", SecretKey: "secret"}
		s.host.Change(func(h *hostState) {
			h.Secret = "secret"
			h.Store("clicks", "history")
			h.Commit("billing", "clicks", 1)
			g := h.Groups["billing"]
			g.RetryMaxTimes = 3
			h.Groups["billing"] = g
			h.Modes["clicks"] = map[string]remoting.RequestMode{"billing": {Mode: remoting.ModePop}}
		})
		s.ask(0, remoting.RequestHeartBeat, wire.HeartbeatBody("c1", "billing", "kept"))
		s.send("kept", remoting.ResponseTopicNotExist)
		time.Sleep(time.Second)
		s.routeIs("%RETRY%billing", "")

		r := s.plan("clicks", here).reach(migration.StageFind)
		s.routeIs("clicks", "broker-a=6 peer-a=4")
		g, _ := s.raft.Tables.Group("billing")
		if g.RetryMaxTimes != 3 || !s.raft.Tables.HasOffsets("billing", "clicks") {
			s.Errorf("the consumer group lacks its settings or its first offsets: %+v", g)
		}
		s.says(s.ask(0, remoting.RequestQueryAssignment, []byte(`{"topic":"clicks","consumerGroup":"billing"}`)),
			there, here, "POP")
		shown := time.Now()
		r.reach(migration.StageDrain)
		if waited := time.Since(shown); waited < time.Minute {
			s.Errorf("consumers had only %v to find the new share", waited)
		}
		s.routeIs("clicks", "broker-a=4 peer-a=6")
		r.finish()
		s.routeIs("clicks", "broker-a=0 peer-a=6")

		s.ask(remoting.ResponsePullNotFound, remoting.RequestPullMessage, nil,
			wire.PullFields("newcomer", "clicks", 0, 0, remoting.PullFlagSubscription, 0)...)
		s.commit("newcomer", "clicks", "0")
		r = s.plan("clicks", there).reach(migration.StageDrain)
		s.host.Change(func(h *hostState) { s.says(h.Offsets["clicks@newcomer"], "map[0:1 1:0 2:0 3:0]") })
		time.Sleep(50 * time.Second)
		s.send("clicks", 0) // A proxy may still have the former route.
		s.commit("billing", "clicks", "1")
		r.sticks("1 of group newcomer")
		s.commit("newcomer", "clicks", "1")
		r.finish()
		s.routeIs("clicks", "broker-a=6 peer-a=0")
		s.routeIs("kept", "broker-a=6")
		s.send("clicks", remoting.ResponseNoPermission)
		s.ask(0, remoting.RequestHeartBeat, wire.HeartbeatBody("c1", "latecomer", "clicks"))
		time.Sleep(time.Second)
		s.says(s.list().Brokers, "Name:peer-a CanStop:true", "topics: clicks, kept")

		open := api.ShareChange{}
		open.Topic.TopicName = "clicks"
		s.says(adminclient.Operate(s.ctx, s.admin, here, api.ChangeShare, open, nil), "with raftmq topic move")
	})
}

func TestMigrationHidesOnlyAnEmptyShare(t *testing.T) {
	const revive = "rmq_sys_REVIVE_LOG_DefaultCluster"
	pop := func(h *hostState, tag, fields string) {
		h.Timers[revive]++
		h.Store(record.TimerTopic, `{"t":"%RETRY%billing_clicks","c":"billing","pt":946684800000,`+fields+"}",
			"REAL_TOPIC", revive, "TAGS", tag)
	}
	// Each step ends what the step before it has left.
	steps := []struct {
		left   string
		change func(h *hostState)
	}{
		{"1 of group billing", func(h *hostState) { h.Store("clicks", "") }},
		{"retries that wait: 2", func(h *hostState) {
			h.Commit("billing", "clicks", 1)
			h.Store(record.ScheduleTopic, "", "REAL_TOPIC", "clicks")
			h.Store(record.ScheduleTopic, "", "REAL_TOPIC", "%RETRY%billing", "RETRY_TOPIC", "clicks")
			h.Store(record.ScheduleTopic, "", "REAL_TOPIC", "kept")
		}},
		{"timer messages that wait: 3", func(h *hostState) {
			h.Delivered = 2
			h.Timers["clicks"] = 3
		}},
		{"transactions that have not ended: 1", func(h *hostState) {
			h.Timers["clicks"] = 0
			h.Store(record.HalfTopic, "", "REAL_TOPIC", "clicks")
		}},
		{"not acknowledged: 1", func(h *hostState) {
			h.Store(record.OpHalfTopic, "0,")
			pop(h, "ck", `"n":2,"it":7200000`)
			pop(h, "ack", `"ao":0`)
			pop(h, "ack", `"ao":0`)
		}},
		{"1 of group billing", func(h *hostState) {
			pop(h, "bAck", `"aol":[1]`)
			h.Store("%RETRY%billing_clicks", "")
		}},
		{"1 of group screens", func(h *hostState) {
			h.Commit("billing", "%RETRY%billing_clicks", 1)
			subscribe(h, "screens", remoting.Broadcasting)
			h.RunningInfo = map[string]string{
				"c1": `{"mqTable":{{"brokerName":"broker-a","queueId":0,"topic":"clicks"}:{"commitOffset":0}}}`,
			}
		}},
	}
	withSite(t, version5, func(s *site) {
		r := s.plan("clicks", here).reach(migration.StageDrain)
		for _, step := range steps {
			s.host.Change(step.change)
			r.sticks(step.left + ")")
			s.routeIs("clicks", "broker-a=4 peer-a=6")
			s.says(s.list().Shares, step.left)
		}
		s.host.Change(func(h *hostState) {
			h.RunningInfo["c1"] = strings.Replace(h.RunningInfo["c1"], ":0}", ":1}", 1)
		})
		r.finish()
		s.routeIs("clicks", "broker-a=0 peer-a=6")
	})
}

func TestMigrationListSaysWhenABrokerCanStop(t *testing.T) {
	withSite(t, version4, func(s *site) {
		s.plan("clicks kept", here).finish()
		s.says(s.list().Brokers, "Name:broker-a CanStop:true")
		s.host.Change(func(h *hostState) {
			for _, topic := range []string{"clicks", "kept", "%DLQ%billing", "%RETRY%billing", record.CheckMaxTopic} {
				h.Store(topic, "late")
			}
		})
		s.says(s.list().Brokers[0], "CanStop:false", "topics: clicks, kept", "dead letters: 1 of group billing",
			"retries: 1 of group billing", "not ended: 1")
		s.plan("kept", here).sticks("no consumer group reads: 1")
		s.plan("clicks", here).sticks("1 of group billing")
		s.routeIs("clicks", "broker-a=4 peer-a=6")
		s.plan("clicks kept", here, "abandon").finish()
		s.routeIs("clicks", "broker-a=0 peer-a=6")
	})
}

func TestMigrationIsContinuedOrReversedAfterAnyStage(t *testing.T) {
	testkit.Slow(t, "it makes two moves for each stage")
	testkit.TooSlowForRace(t)
	routes := map[string]string{here: "broker-a=0 peer-a=6", there: "broker-a=6 peer-a=0"}
	for _, flag := range []string{"", "pause"} {
		withSite(t, version4, func(s *site) {
			for stage := migration.StageFind; stage < migration.StageDone; stage++ {
				for _, to := range [][2]string{{here, there}, {here, here}, {there, here}, {there, there}} {
					s.plan("clicks", to[0], flag).reach(stage)
					s.plan("clicks", to[1], flag).finish()
					s.routeIs("clicks", routes[to[1]])
				}
			}
		})
	}
}

func TestMigrationPausesAnOrderedTopicOfTwoMasters(t *testing.T) {
	withSite(t, version4, func(s *site) {
		s.startHost("broker-b")
		for _, n := range s.names { // Every name server needs the list.
			s.says(s.plan("clicks", here, "pause").moves[0].Refusals, "could not keep the order")
			n.Take(wire.Request(remoting.RequestPutKVConfig, nil, "key", "clicks", "value", "broker-a:4;broker-b:4"))
		}
		s.says(s.plan("clicks", here).moves[0].Refusals, "is ordered, so it moves only with --pause")
		s.host.Change(func(h *hostState) { h.Store("clicks", "") })
		r := s.plan("clicks", here, "pause").sticks("a pause would not end")
		s.routeIs("clicks", "broker-a=6 broker-b=6 peer-a=4 broker-a:4;broker-b:4")
		s.host.Change(func(h *hostState) { h.Commit("billing", "clicks", 1) })
		r.reach(migration.StagePause)
		s.host.Change(func(h *hostState) { h.Store("clicks", "of a producer with the former route") })
		r.sticks("1 of group billing")
		s.routeIs("clicks", "broker-a=4 broker-b=4 peer-a=4 peer-a:0")
		s.send("clicks", remoting.ResponseNoPermission)
		s.says(s.plan("clicks", here).moves[0].Refusals, "it is paused")
		s.host.Change(func(h *hostState) { h.Commit("billing", "clicks", 2) })
		r.finish()
		s.routeIs("clicks", "broker-a=0 broker-b=0 peer-a=6 peer-a:8")
		s.plan("clicks", "broker-a broker-b", "pause").reach(migration.StagePause)
		s.plan("clicks", "broker-a broker-b", "now").finish()
		s.routeIs("clicks", "broker-a=6 broker-b=6 peer-a=0 broker-a:4;broker-b:4")
	})
}

func TestMigrationWaitsForConsumersAndNameServers(t *testing.T) {
	withSite(t, version4, func(s *site) {
		s.host.Change(func(h *hostState) { subscribe(h, "billing", remoting.Clustering) })
		r := s.plan("clicks", here).sticks("c1 of billing")
		s.routeIs("clicks", "broker-a=6 peer-a=4")
		r.beat = wire.HeartbeatBody("c1", "billing", "clicks")
		r.reach(migration.StageOpen)
		s.names[1].Restart()
		r.sticks("broker-a has not yet registered")
		s.host.Register()
		s.routeIs("kept", "broker-a=6")
		r.finish()

		s.names[1].SetDown(true)
		_, err := migration.Open(s.ctx, s.admin, s.access)
		s.says(err, s.names[1].Address())
		s.access.SkipSilent = true
		s.plan("clicks", there, "now").finish()
	})
}

func TestMigrationYieldsToAnOperator(t *testing.T) {
	withSite(t, version4, func(s *site) {
		r := s.plan("clicks", here).reach(migration.StageDrain)
		s.host.Change(func(h *hostState) { h.AddTopic("clicks") })
		r.sticks(migration.ErrOvertaken.Error())
		s.routeIs("clicks", "broker-a=6 peer-a=6")
	})
}

func TestMigrationNoticesAMasterThatLacksTheTopic(t *testing.T) {
	withSite(t, version5, func(s *site) {
		r := s.plan("clicks", here).reach(migration.StageDrain)
		s.host.Change(func(h *hostState) { delete(h.Topics, "clicks") })
		r.sticks(migration.ErrOvertaken.Error())
		for _, to := range []string{here, there} {
			s.says(s.plan("clicks", to).moves[0].Refusals, "master does not have the topic")
		}
	})
}

func TestMigrationOfTopicsThatWereCreatedHere(t *testing.T) {
	withSite(t, version5, func(s *site) {
		s.createHere("clicks")
		s.plan("clicks", here).reach(migration.StageFind)
		s.routeIs("clicks", "broker-a=6 peer-a=4")
		s.createHere("kept")
		s.send("kept", 0)
		s.says(s.plan("kept", here).moves[0].Refusals, "another topic of this name with 1 messages")
		s.createHere("own")
		s.must(s.guest.AdmitDirect("own", netip.MustParseAddr("127.0.0.9")))
		s.says(s.plan("own", there).moves[0].Refusals, "a client on 127.0.0.9")
		time.Sleep(2 * time.Minute)
		s.plan("own", there).finish()
		s.routeIs("own", "broker-a=6 peer-a=0")
	})
}

func TestMigrationRefusesAndPreviewsWithoutAChange(t *testing.T) {
	withSite(t, version5, func(s *site) {
		refuses := func(topic, on, reason string, flags ...string) {
			s.Helper()
			r := s.plan(topic, on, flags...)
			s.says(r.moves[0].Refusals, reason)
			_, err := r.migration.Preview(s.ctx, r.moves)
			s.must(err)
			r.migration.Advance(s.ctx, r.moves)
		}
		s.host.Change(func(h *hostState) { h.Store("clicks", "") })
		r := s.plan("clicks", here)
		s.host.Change(func(h *hostState) { h.Store("clicks", "") })
		previews, err := r.migration.Preview(s.ctx, r.moves)
		s.must(err)
		s.says(previews, "billing: offline", "2 of group billing", "create the topic with 4 queues", "up to 15 ",
			"broker-a: close", "broker-a: hide")
		s.host.Change(func(h *hostState) { h.Properties["enableMultiDispatch"] = "true" })
		r = s.plan("clicks", here)
		previews, err = r.migration.Preview(s.ctx, r.moves)
		s.must(err)
		s.says(previews, "the messages of 30s twice. The topic got no message during this dry run")
		s.says(previews, "never arrives in those queues")

		refuses("clikcs", here, "exists neither")
		for _, topic := range []string{"TBW102", "DefaultCluster", there, "%RETRY%billing"} {
			refuses(topic, here, "only the topics of applications")
		}
		refuses("clicks", here+" "+there, "could not keep the order", "pause")
		for _, c := range [][3]string{
			{"message.type", "FIFO", "only with --pause"}, {"message.type", "MIXED", "MIXED"},
			{"message.type", "LITE", "does not serve the lite requests"},
			{"cleanup.policy", "COMPACTION", "COMPACTION"}, {"queue.type", "BatchCQ", "BatchCQ"},
		} {
			s.host.Change(func(h *hostState) { h.Topics["kept"].Attributes[c[0]] = c[1] })
			refuses("kept", here, c[2])
		}
		for _, c := range [][3]string{
			{"messageDelayLevel", "1s 2s", "--message-delay-level"}, {"maxMessageSize", "5000000", "--max-message-size"},
			{"timerMaxDelaySec", "9999999", "--timer-max-delay"}, {"aclEnable", "true", "would serve everybody"},
			{"enableLmq", "true", "light message queues"}, {"brokerPermission", "4", "brokerPermission=4"},
			{"namesrvAddr", "ns1:9876;ns2:9876;ns3:9876", "RaftMQ registers with only 2"},
		} {
			s.host.Change(func(h *hostState) { h.Properties[c[0]] = c[1] })
			refuses("clicks", here, c[2])
		}
		s.startHost("broker-b")
		refuses("clicks", "broker-b", "use mqadmin")
		changes := s.host.Count(remoting.RequestUpdateAndCreateTopic, remoting.RequestUpdateConsumerOffset,
			remoting.RequestUpdateAndCreateSubscriptionGroup, remoting.RequestSetMessageRequestMode)
		if _, created := s.raft.Tables.Topic("clicks"); created || changes > 0 {
			s.Errorf("the topic was created here (%v), or RocketMQ has got %d changes", created, changes)
		}
	})
}

func TestMigrationOf100TopicsWaitsOnce(t *testing.T) {
	testkit.TooSlowForRace(t)
	withSite(t, version4, func(s *site) {
		s.host.Change(func(h *hostState) {
			for i := range 100 {
				h.AddTopic(fmt.Sprint("shop-", i))
			}
		})
		timed := func(prefix string) time.Duration {
			began := time.Now()
			topics, err := s.open().Topics(s.ctx, prefix)
			s.must(err)
			s.plan(strings.Join(topics, " "), here).finish()
			return time.Since(began)
		}
		if one, hundred := timed("clicks"), timed("shop-"); hundred > 2*one {
			s.Errorf("one topic took %v, and 100 took %v", one, hundred)
		}
		s.routeIs("shop-99", "broker-a=0 peer-a=6")
		s.routeIs("kept", "broker-a=6")
	})
}
