package gateway

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"raftmq/transport/remoting"
)

// The first link of a session is pipelined: the client's requests follow the hello at once, so they take as many round
// trips as on a direct connection. A later link waits for the welcome, because its requests may be repeats.

var errOtherTerm = errors.New("the node does not lead in the expected term")

// openLink connects, says that this is a gateway, and registers the client as the former leader knew it.
func (s *session) openLink(l *link, to *leadership) (err error) {
	header := proxyHeader(s.client)
	l.conn, err = s.g.dialLeader(l.ctx, to, header)
	if err != nil {
		return err
	}
	l.frames = newFrameReader(l.conn, &progressReader{session: s, link: l})
	hello, pipelined := s.nextHello(l, to)
	l.write(hello)
	if pipelined {
		s.startSending(l)
	}
	registration, err := s.awaitWelcome(l)
	switch {
	case err != nil && header != "":
		return fmt.Errorf("%w; for a client on another machine, the nodes must list the gateway in "+
			"--proxy-protocol-from", err)
	case err != nil:
		return err
	case pipelined && l.term != to.term:
		return errOtherTerm
	case pipelined:
		return nil
	}
	for _, frame := range registration {
		l.write(frame)
		// If the leader refuses a heartbeat, the client learns that from the response to its next heartbeat.
		if _, err := s.awaitResponse(l); err != nil {
			return err
		}
	}
	s.startSending(l)
	return nil
}

// nextHello returns the first frame of a link, and whether the client's requests may follow it at once.
func (s *session) nextHello(l *link, to *leadership) (frame []byte, pipelined bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	pipelined = !s.greeted && len(s.missingRegistrationLocked()) == 0 && s.g.cluster.takesPipelines(to)
	s.greeted = true
	var flag int32
	if pipelined {
		flag = remoting.FlagPipelined
		// A repeat needs the born host of its first try even if the welcome is lost.
		s.clientPort = addrPort(l.conn.LocalAddr()).Port()
		if proxyHeader(s.client) != "" {
			s.clientPort = addrPort(s.client.RemoteAddr()).Port()
		}
	}
	body, _ := json.Marshal(remoting.GatewayHello{ // The type has nothing that could fail.
		ClusterID:      to.clusterID,
		BrokerGroup:    to.brokerGroup,
		Session:        s.name,
		Address:        s.g.ports.reachedAt(addrPort(s.client.LocalAddr())),
		ClientPort:     s.clientPort,
		UnansweredFrom: s.acknowledged.unansweredFrom(&s.open),
		Term:           to.term,
	})
	return ownRequest(remoting.RequestGatewayHello, flag, body), pipelined
}

// missingRegistrationLocked returns the frames that a new link must send ahead of the open requests.
func (s *session) missingRegistrationLocked() [][]byte {
	if s.clientPort == 0 && s.open.contains((*request).isHeartbeat) {
		return nil // The heartbeat is about to be sent for the first time.
	}
	return s.registration.current()
}

// awaitWelcome takes the response to the hello, and returns the frames that register the client.
func (s *session) awaitWelcome(l *link) (registration [][]byte, err error) {
	resp, err := s.awaitResponse(l)
	if err != nil {
		return nil, err
	}
	if err := refusalOf(resp); err != nil {
		return nil, err
	}
	var welcome remoting.GatewayWelcome
	if err := json.Unmarshal(resp.Body, &welcome); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	registration = s.missingRegistrationLocked()
	l.term = welcome.Term
	if s.clientPort == 0 {
		s.clientPort = welcome.ClientPort
	}
	if welcome.LogEnd != nil {
		s.acknowledged.truncate(*welcome.LogEnd)
	}
	return registration, nil
}

// awaitResponse returns the next response on a link that is being opened.
func (s *session) awaitResponse(l *link) (resp *remoting.Command, err error) {
	for resp == nil && err == nil {
		err = s.readAlone(l, func(frame []byte) []byte {
			if !l.frames.cmd.IsResponse() {
				return frame
			}
			resp = l.frames.cmd.Clone()
			return nil
		})
	}
	return resp, err
}

// startSending lets a link take the client's requests.
func (s *session) startSending(l *link) {
	l.late.Stop()
	s.mu.Lock()
	defer s.mu.Unlock()
	l.opened, l.openedAt = true, time.Now()
	s.failing, s.linkErr = false, nil
	s.wg.Go(s.flush)
}
