package processtest

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// sendsFromTheStart connects as soon as a node's port is open, as a client does that was left running, and returns the
// code of the first response that decides about a send.
func (c securedGroups) sendsFromTheStart(n *groupNode, as client.Credentials) <-chan int32 {
	decision := make(chan int32, 1)
	ctx := client.With(c.t.Context(), client.Options{Credentials: as})
	go func() {
		defer close(decision)
		for ctx.Err() == nil {
			conn, err := client.Dial(ctx, n.addr())
			if err != nil {
				time.Sleep(time.Millisecond)
				continue
			}
			response, err := conn.Invoke(ctx, sendCommand("T", as.AccessKey))
			conn.Close()
			if err == nil && response.Code != remoting.ResponseServiceNotAvailable {
				decision <- response.Code
				return
			}
		}
	}()
	return decision
}

func TestAReturningBrokerGroupServesByTheCurrentUsers(t *testing.T) {
	t.Parallel()
	c := startSecuredGroups(t)
	a, b := c.nodes[0], c.nodes[1]
	admin := " " + c.at("a") + " --credentials " + filepath.Join(c.dir, "s", "tools.yml")
	c.says(true, "topic create T --queues 1 --on b"+admin)
	const permit = "acl set --topic T --allow pub"
	deleted, restricted := c.user("deleted", permit), c.user("restricted", permit)
	c.call(b, restricted, nil, remoting.RequestGetTopicConfig, "", "topic", "T")

	b.kill()
	c.says(true, "user delete deleted --yes"+admin)
	c.says(true, "acl set restricted --topic T --allow sub"+admin)
	added := c.user("added", permit)
	refusals := []<-chan int32{c.sendsFromTheStart(b, deleted), c.sendsFromTheStart(b, restricted)}
	success := c.sendsFromTheStart(b, added)
	a.signal(syscall.SIGSTOP) // The home group responds later than the broker group has a leader.
	b.start(t)
	c.await(func() string {
		if len(success) == 0 && !strings.Contains(b.stderr.String(), "copying the home group's users") {
			return "b1 neither serves nor waits for the home group"
		}
		return ""
	})
	a.signal(syscall.SIGCONT)
	for _, refusal := range refusals {
		if code := <-refusal; code != remoting.ResponseNoPermission {
			t.Errorf("a user who has lost the permission during the outage gets code %d", code)
		}
	}
	if code := <-success; code != remoting.ResponseSuccess {
		t.Errorf("a user who was created during the outage gets code %d", code)
	}

	a.kill()
	b.kill()
	success = c.sendsFromTheStart(b, added)
	b.start(t)
	if code := <-success; code != remoting.ResponseSuccess {
		t.Errorf("without the home group, a user gets code %d", code)
	}
}
