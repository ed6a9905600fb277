package console

import (
	"testing"

	"raftmq/transport/remoting"
)

// TestLeaderChanges: the leader is moved, and killed, while a page is open.
func TestLeaderChanges(t *testing.T) {
	t.Parallel()
	s := startSite(t, 3)
	s.fill()
	first := s.leader()
	second, third := s.Nodes()[first.Index%3], s.Nodes()[(first.Index+1)%3]
	b := openTab(t, consoleOf(third))
	b.sees("Leader "+first.ID, "3 of 3")
	b.picture("cluster")
	b.press("Move leader")
	b.set("to", second.ID)
	b.confirmMove("Leadership was moved to "+second.ID, "Leader "+second.ID)
	s.run("", "cluster leader", second.ID)
	// The ticked box has made the former leader forward sends, so the new leader judges this empty request.
	former, err := first.Dial(t.Context())
	must(t, err)
	defer former.Close()
	resp, err := former.Invoke(t.Context(), &remoting.Command{Code: remoting.RequestSendMessage})
	must(t, err)
	if resp.Code == remoting.ResponseServiceNotAvailable {
		t.Errorf("the former leader does not forward: %s", resp.Remark)
	}

	// The page's node is a follower.
	b.visit("groups/billing", "Lag 0")
	must(t, second.Kill())
	s.leader()
	s.run("late\n", "produce --topic orders")
	b.sees("Lag 1 ")
	b.visit("cluster", "2 of 3", second.ID+": no answer at "+second.Addrs.Client, "start it")
	s.base = "http://" + third.Addrs.HTTP
	s.await("/v1/cluster", "voters down")
	b.visit("topics")
	b.visit("cluster", second.ID+": no answer")
	b.until(`!document.body.innerText.includes('voters down')`)
	b.picture("node-down")

	// The page's node is the leader, and the majority goes with it.
	eventually(t, func() error {
		_, err := s.try("", "cluster transfer --to "+third.ID)
		return err
	})
	b.visit("topics", "orders 4 121")
	must(t, third.Kill())
	b.sees("Node "+third.ID+" does not respond", "orders 4 121")
	b.picture("own-node-down")
	b.press(first.ID, "node "+first.ID+" knows no leader")
	b.press("Show the cluster", "Leader none", "1 of 3 voters answer, and a majority is needed: start the others")
	b.picture("no-leader")
	b.visit("topics", "knows no leader")
	must(t, second.Start())
	b.sees("orders 4 121")
	b.until(`document.getElementById('failure').textContent === ''`)
}
