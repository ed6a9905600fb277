package processtest

import (
	"context"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// sendsFromTheStart connects as soon as a node's port is open, as a client does that was left running, and returns the
// code of the first response that decides about a send, or -1.
func (c securedGroups) sendsFromTheStart(n *groupNode, as client.Credentials) <-chan int32 {
	decision := make(chan int32, 1)
	ctx, cancel := context.WithTimeout(client.With(c.t.Context(), client.Options{Credentials: as}), time.Minute)
	go func() {
		defer cancel()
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
		decision <- -1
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

// A join waits longer for a silent address than a returning broker group waits for the users.
func TestSilentAddressesDoNotHideTheCurrentUsers(t *testing.T) {
	t.Parallel()
	c := startSecuredGroups(t)
	a, b := c.nodes[0], c.nodes[1]
	admin := " " + c.at("a") + " --credentials " + filepath.Join(c.dir, "s", "tools.yml")
	c.says(true, "topic create T --queues 1 --on b"+admin)
	deleted := c.user("deleted", "acl set --topic T --allow pub")
	c.call(b, deleted, nil, remoting.RequestGetTopicConfig, "", "topic", "T")

	var silent []string
	for range 20 { // A node that looks for a broker group tries a random address.
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = listener.Close() })
		silent = append(silent, listener.Addr().String())
	}
	for _, n := range c.nodes {
		n.kill()
		n.args[slices.Index(n.args, "--join")+1] = strings.Join(silent, ",")
	}
	a.start(t)
	c.says(true, "user delete deleted --yes --timeout=120s"+admin)
	refusal := c.sendsFromTheStart(b, deleted)
	b.start(t)
	if code := <-refusal; code != remoting.ResponseNoPermission {
		t.Errorf("a user who was deleted during the outage gets code %d:\n%s", code, b.stderr.String())
	}
}
