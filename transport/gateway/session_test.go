package gateway

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"
)

// pauseReader has no bytes, and takes its time to say so.
type pauseReader time.Duration

func (p pauseReader) Read([]byte) (int, error) {
	time.Sleep(time.Duration(p))
	return 0, io.EOF
}

func TestTheAgeOfALargeRequestIncludesTheWaitForMemoryButNotItsTransfer(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		s, _ := g.session()
		large, began := g.cluster.home.memory.largeRequests, time.Now()
		must(large.take(t.Context(), poolBytes))
		time.AfterFunc(time.Second, func() { large.give(poolBytes) })
		frame := remoting.AppendFrame(nil, largeSend())
		stream := io.MultiReader(bytes.NewReader(frame[:100]), pauseReader(5*time.Second), bytes.NewReader(frame[100:]))
		expect(t, "the end", s.readRequests(newFrameReader(s.client, stream)), io.EOF)
		expect(t, "read after", s.open.first.readAt.Sub(began), 6*time.Second)
		expect(t, "age", time.Since(s.open.first.arrived), time.Second)
	})
}

func TestAnEndingSessionTakesOnlyRequestsThatNobodyRetries(t *testing.T) {
	for name, end := range map[string]func(*session){
		"dismissed": (*session).dismissLocked,
		"stopping":  func(s *session) { s.failPolls() },
	} {
		runByHand(t, Config{}, func(t *testing.T, g byHand) {
			s, _ := g.session()
			end(s)
			s.arrive(keyed("retried"))
			expect(t, name+", after a send", s.openAfter(0), 0)
			s.arrive(oneWay(keyed("one-way")))
			s.arrive(endOfTransaction("commit", remoting.TransactionCommit))
			expect(t, name+", after a one-way send and a commit", s.openAfter(0), 2)
		})
	}
}

func TestADismissedClientIsNotRegisteredAgain(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		s, _ := g.session()
		s.arrive(heartbeat("one"))
		s.dismissLocked()
		expect(t, "held bytes", g.heldBytes(), 0)
	})
}

func TestAClientThatTakesNothingIsDisconnectedAfterTheIdleTimeout(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		s, _ := g.session()
		near, far := net.Pipe()
		defer near.Close()
		s.client = far
		go s.write([]byte("response"))
		time.Sleep(idleTimeout + moment)
		expect(t, "the cause", context.Cause(s.ctx), errStalled)
	})
}

func TestATransferEndsOnlyIfItStalls(t *testing.T) {
	const rounds = int(idleTimeout / stallTimeout)
	pause := make([]int, rounds-1)
	for name, c := range map[string]struct {
		moved      []int // in each stallTimeout before the rest moves
		othersWait bool
		want       error
	}{
		"two long pauses":      {moved: slices.Concat(pause, []int{1}, pause)},
		"too long a pause":     {moved: make([]int, rounds), want: errStalled},
		"just fast enough":     {moved: []int{bufferSize}, othersWait: true},
		"too slow for a queue": {moved: []int{bufferSize - 1}, othersWait: true, want: errStalled},
	} {
		p := newPool()
		if c.othersWait {
			p.waiting.Add(1)
		}
		err := p.transfer(make([]byte, 2*bufferSize), func(rest []byte, _ time.Time) (n int, err error) {
			if len(c.moved) == 0 {
				return len(rest), nil
			}
			n, c.moved = c.moved[0], c.moved[1:]
			return n, os.ErrDeadlineExceeded
		})
		expect(t, name, err, c.want)
	}
}

func TestALargeRequestIsNotWrittenToAClosedLink(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		s, _ := g.session()
		link := s.linkNow()
		s.link.close()
		s.link.writeLarge(make([]byte, 3*bufferSize))
		expect(t, "written bytes", len(link.String()), 0)
	})
}

func TestAFinishedSessionIsClosedInOrder(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		s, client := g.session()
		s.client = client
		s.finish()
		if s.ctx.Err() == nil || !slices.Equal(client.lingers, []int{-1}) {
			t.Errorf("the session's end is %v, and its linger times are %v", s.ctx.Err(), client.lingers)
		}
	})
}

func TestFinishingEndsWithTheSession(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		s, began := g.linkedSession(), time.Now()
		s.arrive(keyed("1"))
		time.AfterFunc(time.Second, func() { s.end(nil) })
		s.finish()
		expect(t, "simulated time", time.Since(began), time.Second)
	})
}

func TestADrainEndsAtItsLimit(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		began := time.Now()
		awaitZero(func() int64 { return 1 }, time.Second)
		expect(t, "simulated time", time.Since(began), time.Second)
	})
}

// sourceConn gives as many bytes as its reader asks for.
type sourceConn struct{ net.Conn }

func (sourceConn) Read(b []byte) (int, error) { return len(b), nil }

func TestProgressIsToldOnlyOfALargeResponseAndAfterAPause(t *testing.T) {
	runByHand(t, Config{}, func(t *testing.T, g byHand) {
		s, client := g.session()
		l := &link{conn: sourceConn{}}
		reader := &progressReader{session: s, link: l}
		notice := &remoting.Command{Code: remoting.RequestGatewayProgress, Flag: remoting.FlagOneWay}
		for _, step := range []struct {
			name          string
			after         time.Duration
			bytes         int
			large, wanted bool
			notices       int
		}{
			{"a stock client", 0, 1, true, false, 0},
			{"a small response", 0, 1, false, true, 0},
			{"no bytes", 0, 0, true, true, 0},
			{"the first bytes", 0, 1, true, true, 1},
			{"within the pause", progressPause - 1, 1, true, true, 1},
			{"after the pause", 1, 1, true, true, 2},
		} {
			time.Sleep(step.after)
			l.receiving.Store(step.large)
			s.wantsProgress.Store(step.wanted)
			_, err := reader.Read(make([]byte, step.bytes))
			must(err)
			expect(t, step.name, client.count(string(remoting.AppendFrame(nil, notice))), step.notices)
		}
		expect(t, "counted bytes", l.progress.bytes.Load(), 5)
	})
}
