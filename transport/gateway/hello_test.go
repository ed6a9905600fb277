package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"raftmq/transport/remoting"
)

const linkPort = 40000

// scriptedLink is a link on which the leader sends fixed frames.
type scriptedLink struct {
	farConn
	frames io.Reader
}

func (c scriptedLink) Read(b []byte) (int, error) { return c.frames.Read(b) }

// leaderScript has what the leader sends on the next link, and what it has got on the last link.
type leaderScript struct {
	frames []byte
	got    *tape
}

func (l *leaderScript) dial(context.Context, string, string) (net.Conn, error) {
	l.got = &tape{}
	return scriptedLink{farConn{l.got, "127.0.0.1:1", "127.0.0.1:40000"}, bytes.NewReader(l.frames)}, nil
}

// open opens the session's next link, on which the leader sends the frames.
func (l *leaderScript) open(g byHand, s *session, frames ...*remoting.Command) error {
	l.frames = nil
	for _, frame := range frames {
		l.frames = remoting.AppendFrame(l.frames, frame)
	}
	s.link = &link{late: time.NewTimer(openTimeout)}
	s.link.ctx, s.link.close = context.WithCancel(s.ctx)
	defer s.wg.Wait()
	return s.openLink(s.link, g.homeLeader())
}

// hello returns the first frame of the last link.
func (l *leaderScript) hello() (hello remoting.GatewayHello, pipelined bool) {
	stream := l.got.String()
	if strings.HasPrefix(stream, "PROXY") {
		_, stream, _ = strings.Cut(stream, "\r\n")
	}
	var cmd remoting.Command
	must(remoting.NewFrameReader(remoting.MaxFrameSize).Read(strings.NewReader(stream), &cmd))
	must(hello.Decode(cmd.Body))
	return hello, cmd.Flag&remoting.FlagPipelined != 0
}

func welcome(w remoting.GatewayWelcome) *remoting.Command {
	body, err := json.Marshal(w)
	must(err)
	return &remoting.Command{Flag: remoting.FlagResponse, Body: body}
}

func withScript(t *testing.T, test func(t *testing.T, g byHand, leader *leaderScript)) {
	leader := &leaderScript{}
	runByHand(t, Config{Dial: leader.dial}, func(t *testing.T, g byHand) { test(t, g, leader) })
}

func TestAllLinksOfASessionHaveThePortOfItsFirstLink(t *testing.T) {
	for name, c := range map[string]struct {
		leads, pipelining, remote bool
		first, later              uint16
	}{
		"pipelined":       {leads: true, pipelining: true, first: linkPort, later: linkPort},
		"a remote client": {leads: true, pipelining: true, remote: true, first: 4321, later: 4321},
		"an old node":     {leads: true, later: 99},
		"not yet leading": {pipelining: true, later: 99},
	} {
		withScript(t, func(t *testing.T, g byHand, leader *leaderScript) {
			view := viewOf(testHome, homeNode, true)
			view.Pipelining = true
			g.report(homeNode, view, nil)
			view = viewOf(testHome, homeNode, c.leads)
			view.Pipelining = c.pipelining
			g.report(homeNode, view, nil)
			s, client := g.session()
			if c.remote {
				s.client = farConn{client, "198.51.100.7:4321", "192.0.2.1:9880"}
			}
			for i, port := range []uint16{c.first, c.later} {
				must(leader.open(g, s, welcome(remoting.GatewayWelcome{Term: view.Term, ClientPort: 99})))
				hello, pipelined := leader.hello()
				expect(t, name+", port", hello.ClientPort, port)
				expect(t, name+", pipelined", pipelined, i == 0 && port != 0)
			}
		})
	}
}

func TestTheSearchForFirstCopiesBeginsBehindTheAcknowledgedSendsInTheLog(t *testing.T) {
	withScript(t, func(t *testing.T, g byHand, leader *leaderScript) {
		s := g.linkedSession()
		for _, id := range []string{"7F000001000000010000000000000100", "7F00000100000001this is no offset"} {
			resp := &remoting.Command{}
			resp.Set("msgId", id)
			r := s.arrive(keyed("1"))
			s.sendEndedLocked(r, resp)
			s.finishLocked(r)
		}
		for _, from := range []int64{0x101, 50} {
			must(leader.open(g, s, welcome(remoting.GatewayWelcome{LogEnd: new(int64(50))})))
			hello, _ := leader.hello()
			expect(t, "the start of the search", hello.UnansweredFrom, from)
		}
	})
}

func TestAnOpenedLinkEndsTheFailuresAndPassesEarlyCallsOn(t *testing.T) {
	withScript(t, func(t *testing.T, g byHand, leader *leaderScript) {
		s, client := g.session()
		s.failing = true
		call := &remoting.Command{Code: remoting.RequestNotifyConsumerIDsChanged, Flag: remoting.FlagOneWay}
		must(leader.open(g, s, call, welcome(remoting.GatewayWelcome{})))
		expect(t, "the client has got", client.String(), string(remoting.AppendFrame(nil, call)))
		expect(t, "the time limit of the opening was running", s.link.late.Stop(), false)
		s.arrive(keyed("next send"))
		expect(t, "the send is passed on", leader.got.count("next send") > 0, true)
	})
}

func TestALaterLinkRegistersTheClientBeforeItsOpenRequests(t *testing.T) {
	for clientPort, heartbeats := range map[uint16]int{0: 1, linkPort: 2} {
		withScript(t, func(t *testing.T, g byHand, leader *leaderScript) {
			s, _ := g.session()
			s.clientPort = clientPort
			s.arrive(heartbeat("the-client"))
			must(leader.open(g, s, welcome(remoting.GatewayWelcome{}), &remoting.Command{Flag: remoting.FlagResponse}))
			expect(t, "heartbeats", leader.got.count("the-client"), heartbeats)
		})
	}
}

func TestTheRefusalOfALocalClientHasNoAdviceAboutProxies(t *testing.T) {
	withScript(t, func(t *testing.T, g byHand, leader *leaderScript) {
		s, _ := g.session()
		refusal := &remoting.Command{Flag: remoting.FlagResponse, Code: remoting.ResponseSystemError, Remark: "no"}
		if err := leader.open(g, s, refusal); err == nil || err.Error() != "no" {
			t.Errorf("the error is %v", err)
		}
	})
}
