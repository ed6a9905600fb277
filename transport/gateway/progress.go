package gateway

import (
	"time"

	"raftmq/transport/remoting"
)

// progressPause is the least time between two notices of progress. It is well below the limits of the commands.
const progressPause = 200 * time.Millisecond

// progressReader reads a link. A client gets only whole frames, so it cannot see that a large response arrives. The
// reader tells that to a client that has asked for it.
type progressReader struct {
	session *session
	link    *link
	told    time.Time
}

func (p *progressReader) Read(b []byte) (int, error) {
	n, err := p.link.conn.Read(b)
	p.link.progress.bytes.Add(uint64(n))
	if n > 0 && p.link.receiving.Load() && p.session.wantsProgress.Load() && time.Since(p.told) >= progressPause {
		p.told = time.Now()
		notice := &remoting.Command{Code: remoting.RequestGatewayProgress, Flag: remoting.FlagOneWay}
		p.session.write(remoting.AppendFrame(nil, notice))
	}
	return n, err
}
