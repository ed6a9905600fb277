package gateway

import (
	"errors"
	"time"
)

const (
	// DefaultDrainTime and finishTime together are within the 30 s that Kubernetes gives a pod to stop.
	DefaultDrainTime = 20 * time.Second
	// MaxDrainTime and finishTime together are well within the 90 s that systemd gives a service to stop.
	MaxDrainTime = time.Minute
	// finishTime is how long the requests that are open at the end of the drain may take.
	finishTime = 3 * time.Second
)

var errStopping = errors.New("the gateway is stopping")

// Drain serves as before until all clients have left, but at most for limit. An application that is stopped at the same
// time can thus send its last messages, commit its offsets and unlock its queues. Drain then closes the ports, and
// ends the remaining sessions in order. Close must follow.
func (g *Gateway) Drain(limit time.Duration) {
	g.draining.Store(true)
	awaitZero(g.counts.connections.Load, limit)
	g.stopServing()
	awaitZero(g.counts.sessions.Load, finishTime)
}

func awaitZero(count func() int64, limit time.Duration) {
	for began := time.Now(); count() > 0 && time.Since(began) < limit; {
		time.Sleep(deadlineTick)
	}
}

// finish ends the session when each request has its response. Go's client does not notice that a request was lost with
// its connection, and would wait 30 s for a pull.
func (s *session) finish() {
	for open := true; open; {
		var responses []byte
		responses, open = s.failPolls()
		s.write(responses)
		if !sleep(s.ctx, deadlineTick) { // The link's reader passes the last response on meanwhile.
			return
		}
	}
	s.writeTurn <- struct{}{}
	defer func() { <-s.writeTurn }()
	setLinger(s.client, -1) // A reset would discard the responses that are on their way.
	s.end(nil)
}

// failPolls makes the session refuse new requests. It returns the errors for its polls, and whether requests remain.
func (s *session) failPolls() (responses []byte, open bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopping = true
	for r := range s.open.all {
		if r.kind == poll {
			responses = s.failLocked(responses, r)
		}
	}
	return responses, s.open.first != nil
}
