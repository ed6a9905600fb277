package broker

import (
	"bytes"
	"net/netip"
	"strconv"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"
)

// Tools find out whether a message was consumed by its store host, which must be broker 0, whichever
// node led when it was stored.
func TestToolsSeeTheLeaderAsStoreHost(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t, withIndex)
		n.putTopic("T", 1)
		c := n.dial()
		first := netip.MustParseAddrPort("10.0.0.7:10911") // gone long since
		body := bytes.Repeat([]byte("body"), 1000)
		put := func(props string, host netip.AddrPort) int64 {
			return n.put(record.Message{
				Topic:      []byte("T"),
				Body:       body,
				Properties: []byte(props),
				BornHost:   first,
				StoreHost:  host,
			})
		}
		at := put("KEYS\x01k\x02UNIQ_KEY\x01u\x02a\x01b", first)
		v6 := put("KEYS\x01six", netip.MustParseAddrPort("[fd00::7]:10911"))
		n.waitReadable("T", 0, 2)
		check := func(what string, resp *remoting.Command, host, unique string) {
			t.Helper()
			got := records(t, want(t, resp, 0).Body)
			if len(got) != 1 {
				t.Fatalf("%s: %d records", what, len(got))
			}
			m, p := got[0], propertiesOf(got[0].Properties)
			if m.StoreHost.String() != host || m.PhyOffset != at || m.BornHost != first || !bytes.Equal(m.Body, body) ||
				p["UNIQ_KEY"] != unique || p["a"] != "b" {
				t.Errorf("%s: store host %v, want %s; at %d, properties %q", what, m.StoreHost, host, m.PhyOffset,
					m.Properties)
			}
		}
		view := func(offset int64) *remoting.Command {
			return c.call(remoting.RequestViewMessageByID, nil, "offset", strconv.FormatInt(offset, 10))
		}
		query := func(key string, unique bool) *remoting.Command {
			return c.call(remoting.RequestQueryMessage, nil, queryFields("T", key, 32, unique)...)
		}
		id := string(record.AppendMessageID(nil, first, at))
		for _, leader := range []struct {
			become func()
			host   string
		}{
			{func() {}, n.addr},
			{func() { n.raft.Follow(2, testOther) }, "10.0.0.2:10911"},
		} {
			leader.become()
			check("by offset", view(at), leader.host, "u")
			check("by key", query("k", false), leader.host, "u")
			check("by unique key", query("u", true), leader.host, "u")
		}
		n.raft.Lead(3)
		// The node in the id does not answer: tools ask any other for a unique key like this. It is the one that led
		// when the message was stored, or when a tool got it.
		check("by message id", query(id, true), n.addr, id)
		must2(n.tables.PutNode(command.NodePut{ID: testOther, ClientAddr: "10.0.0.2:10911"}))
		id = string(record.AppendMessageID(nil, netip.MustParseAddrPort("10.0.0.2:10911"), at))
		check("by the id that a former leader showed", query(id, true), n.addr, id)
		for what, key := range map[string]string{
			"no record": string(record.AppendMessageID(nil, first, at+1)),
			"beyond":    string(record.AppendMessageID(nil, first, 1<<40)),
			"elsewhere": string(record.AppendMessageID(nil, netip.MustParseAddrPort("10.0.0.8:10911"), at)),
		} {
			if resp := query(key, true); resp.Code != remoting.ResponseQueryNotFound {
				t.Errorf("%s: %d %q", what, resp.Code, resp.Remark)
			}
		}
		want(t, query(id, false), remoting.ResponseQueryNotFound)
		want(t, c.call(remoting.RequestQueryMessage, nil, queryFields("other", id, 32, true)...),
			remoting.ResponseQueryNotFound)

		// Records have no room for an address of the other kind. Consumers get what is stored.
		if got := records(t, want(t, view(v6), 0).Body); got[0].StoreHost.String() != "[fd00::7]:10911" {
			t.Errorf("IPv6: %v", got[0].StoreHost)
		}
		if got := records(t, want(t, c.pull("g", "T", 0, 0, flagCarried, 0), 0).Body); got[0].StoreHost != first {
			t.Errorf("pulled: %v", got[0].StoreHost)
		}

		// The id does not reach a message that was purged.
		must(n.svc.Commit(t.Context(), command.Raise{Level: command.LevelTopicRetention}))
		must(n.svc.Commit(t.Context(), command.TopicsCut{Cuts: map[string]command.Cut{
			"T": {Version: 1, Firsts: []int64{1}},
		}}))
		want(t, query(id, true), remoting.ResponseQueryNotFound)
	})
}

// Routes may show an operator's address for broker 0, which tools compare then.
func TestToolsSeeTheAddressOfRoutes(t *testing.T) {
	n := newNode(t, func(o *nodeOptions) {
		o.config = func(c *testConfig) { c.LeaderAddress = func() string { return "10.1.1.1:999" } }
	})
	n.putTopic("T", 1)
	c := n.dial()
	at := strconv.FormatInt(phyOffset(t, c.send("T", 0, "", []byte("x"))), 10)
	resp := want(t, c.call(remoting.RequestViewMessageByID, nil, "offset", at), 0)
	if got := records(t, resp.Body); len(got) != 1 || got[0].StoreHost.String() != "10.1.1.1:999" {
		t.Errorf("%+v", got)
	}
}
