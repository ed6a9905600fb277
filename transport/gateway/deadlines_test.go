package gateway

import (
	"testing"
	"time"

	"raftmq/scripts/testkit/wire"
	"raftmq/transport/remoting"
)

func TestAllRequestsThatTheLeaderHasDroppedAreForgottenInTime(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		s := g.linkedSession()
		s.arrive(wire.Request(remoting.RequestConsumerSendMsgBack, nil))
		s.arrive(wire.Request(remoting.RequestQueryConsumerOffset, nil))
		expect(t, "open just before", s.openAfter(longPatience-1), 2)
		expect(t, "open at the limit", s.openAfter(1), 0)
	})
}

func TestOnlyAFirstTryWaitsBehindOtherRequestsBeyondItsDeadline(t *testing.T) {
	for repeated, open := range map[bool]int{false: 1, true: 0} {
		runByHand(t, Config{}, func(t *testing.T, g byHand) {
			s := g.linkedSession()
			s.link.writing = true
			s.arrive(keyed("1")).repeated = repeated
			expect(t, "open", s.openAfter(DefaultClientTimeout), open)
		})
	}
}

func TestOnlyAProducerKeepsItsLinkToASilentLeader(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		consumer, producer := g.linkedSession(), g.linkedSession()
		consumer.arrive(maxOffsetRequest())
		producer.arrive(keyed("1"))
		producer.arrive(maxOffsetRequest())
		g.report(homeNode, nil, errSilent)
		expect(t, "open requests of the consumer", consumer.openAfter(DefaultClientTimeout), 0)
		expect(t, "open requests of the producer", producer.openAfter(0), 1)
		expect(t, "the consumer has a link", consumer.link.usable(), false)
		expect(t, "the producer has a link", producer.link.usable(), true)
	})
}

func TestAnExpiredRequestLetsTheLaterRequestsPass(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		s, _ := g.session()
		s.arrive(keyed("overdue"))
		time.Sleep(DefaultClientTimeout)
		s.arrive(keyed("in time"))
		link := s.linkNow()
		expect(t, "open", s.openAfter(0), 1)
		expect(t, "sends of the later request", link.count("}in time"), 1)
		expect(t, "sends of the expired request", link.count("overdue"), 0)
	})
}

func TestOverdueCommitsTakeTheNextLink(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		s, _ := g.session()
		s.arrive(endOfTransaction("commit-1", remoting.TransactionCommit))
		s.arrive(endOfTransaction("commit-2", remoting.TransactionCommit))
		time.Sleep(2 * longPatience)
		link := s.linkNow()
		expect(t, "open", s.openAfter(0), 2)
		expect(t, "sent", link.count("commit-"), 2)
		expect(t, "the deadlines are watched", s.watching, true)
	})
}

func TestOnlyACommitWaitsForAnHourAndIsLogged(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		s, _ := g.session()
		otherRequest := endOfTransaction("other", remoting.TransactionCommit)
		otherRequest.Code = remoting.RequestAckMessage
		response := endOfTransaction("response", remoting.TransactionCommit)
		response.Flag = remoting.FlagResponse
		s.arrive(otherRequest)
		s.arrive(response)
		s.arrive(endOfTransaction("rollback", remoting.TransactionRollback))
		s.arrive(endOfTransaction("commit", remoting.TransactionCommit))
		expect(t, "open before the last try", s.openAfter(commitPatience-longPatience), 1)
		expect(t, "open after an hour", s.openAfter(longPatience), 0)
		expect(t, "logged keys", g.log.count("unique-key="), 1)
		expect(t, "logged commits", g.log.count("unique-key=commit"), 1)
	})
}

func TestOnlyWhatMayBeOneWayOutlastsItsClient(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		s := g.linkedSession()
		s.arrive(maxOffsetRequest())
		s.arrive(oneWay(wire.Request(remoting.RequestUpdateConsumerOffset, nil)))
		s.clientLeft()
		expect(t, "open after the last requests", s.openAfter(lastRequests), 1)
		expect(t, "open just before the limit", s.openAfter(idleTimeout-lastRequests-1), 1)
		expect(t, "open at the limit", s.openAfter(1), 0)
	})
}

func TestTheLastSendOfAClientWaitsOnlyForTheFirstLinkToALeader(t *testing.T) {
	for name, c := range map[string]struct {
		cmd        *remoting.Command
		clientPort uint16
		silent     bool
		open       int
	}{
		"first link":   {cmd: keyed("1"), open: 1},
		"later link":   {cmd: keyed("1"), clientPort: 1},
		"no leader":    {cmd: keyed("1"), silent: true},
		"not any send": {cmd: maxOffsetRequest()},
	} {
		runByHand(t, Config{}, func(t *testing.T, g byHand) {
			s, _ := g.session()
			s.clientPort = c.clientPort
			if c.silent {
				g.report(homeNode, nil, errSilent)
			}
			s.arrive(c.cmd)
			s.clientLeft()
			expect(t, name, s.openAfter(lastRequests), c.open)
		})
	}
}

// wantLinkEndsAfter checks that the session closes its link after exactly this time.
func (s *session) wantLinkEndsAfter(t *testing.T, d time.Duration) {
	t.Helper()
	s.openAfter(d - 1)
	expect(t, "the link is usable just before", s.link.usable(), true)
	s.openAfter(1)
	expect(t, "the link is usable at the limit", s.link.usable(), false)
}

func TestALinkIsDeadAfterAStandstillSinceItsLastProgress(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		s := g.linkedSession()
		s.arrive(largeSend())
		s.openAfter(time.Minute) // This sample finds that the send was written.
		s.wantLinkEndsAfter(t, idleTimeout+remoting.TransferTime(s.open.bytes))
	})
}

func TestALinkIsDeadSoonerIfOthersWaitAndItsLeaderResponds(t *testing.T) {
	for _, silent := range []bool{false, true} {
		runByHand(t, Config{}, func(t *testing.T, g byHand) {
			s := g.linkedSession()
			s.arrive(keyed("1")).pool.waiting.Add(1)
			if silent {
				g.report(homeNode, nil, errSilent)
				s.openAfter(2 * stallTimeout)
				g.report(homeNode, viewOf(testHome, homeNode, true), nil)
			}
			s.wantLinkEndsAfter(t, stallTimeout)
		})
	}
}

func TestASlowQueryOrALargeResponseShowsNoDeadLink(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		asking, receiving := g.linkedSession(), g.linkedSession()
		asking.arrive(maxOffsetRequest())
		receiving.arrive(keyed("1"))
		receiving.link.receiving.Store(true)
		expect(t, "open queries", asking.openAfter(2*idleTimeout), 1)
		expect(t, "open sends", receiving.openAfter(0), 1)
	})
}

func TestProgressIsSampledAfterAPause(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		s, began := g.linkedSession(), time.Now()
		s.openAfter(0)
		s.link.progress.bytes.Add(1)
		s.openAfter(samplePause - 1)
		expect(t, "last progress within the pause", s.link.progress.movedAt, time.Time{})
		s.openAfter(1)
		expect(t, "last progress after the pause", s.link.progress.movedAt, began.Add(samplePause))
	})
}
