package broker

import (
	"net/netip"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/metadata"
	"raftmq/transport/remoting"
)

// mqadmin and RocketMQ's dashboard compare a message's store host with the address of broker 0 to
// determine whether a group has consumed it, and later request it from that host. The record names
// the node that led when it was stored. So answers to tools name the present leader; pulls give the
// record as it is.

// shownHost is the address of broker 0 as routes show it. false: it is not known, or not an IP address.
func (b *Broker) shownHost() (netip.AddrPort, bool) {
	addr := b.cfg.LeaderAddress
	if addr == "" {
		_, addr = b.cfg.Peers.Leader()
	}
	host, err := netip.ParseAddrPort(addr)
	return host, err == nil
}

// shown are records as tools get them: views, except for their heads.
func (b *Broker) shown(records [][]byte) [][]byte {
	host, ok := b.shownHost()
	if !ok {
		return records
	}
	out := make([][]byte, 0, 2*len(records))
	for _, rec := range records {
		if head, rest, ok := record.WithStoreHost(rec, host); ok {
			out = append(out, head, rest)
		} else {
			out = append(out, rec)
		}
	}
	return out
}

// byMessageID finds the message that a tool asks for by its offset message id as if that were a
// unique key: it does so when the node that the id names does not answer. Tools take only a message
// whose UNIQ_KEY is what they asked for, so the copy has the id there.
func (b *Broker) byMessageID(q *store.QueryRequest) (rec []byte) {
	host, offset, err := record.ParseMessageID(q.Key)
	if err != nil || !q.Unique || offset < 0 {
		return nil
	}
	found, release, err := b.svc.Store.RecordAt(offset)
	if err != nil {
		return nil
	}
	defer release()
	var m record.Message
	if _, err := record.Decode(found, &m); err != nil || string(m.Topic) != q.Topic ||
		m.StoreHost != host && !b.ownHost(host) {
		return nil
	}
	props := record.AppendPropertiesWithout(nil, m.Properties, record.PropertyUniqKey)
	if props = record.AppendProperty(props, record.PropertyUniqKey, q.Key); len(props) <= record.MaxPropertiesLen {
		m.Properties = props
	}
	if leader, ok := b.shownHost(); ok {
		m.StoreHost = leader
	}
	return record.Append(nil, &m)
}

// ownHost reports whether this group's routes may have shown an address for broker 0.
func (b *Broker) ownHost(host netip.AddrPort) bool {
	addr := host.String()
	return addr == b.cfg.LeaderAddress ||
		slices.ContainsFunc(b.svc.Tables.Nodes(), func(n metadata.Node) bool { return n.ClientAddr == addr })
}

// queryAnswer is the head of an answer to QUERY_MESSAGE.
func queryAnswer(res *store.QueryResult) *remoting.Command {
	resp := &remoting.Command{}
	(&remoting.QueryMessageResponse{
		IndexLastUpdateTimestamp: res.LastUpdateTimestamp,
		IndexLastUpdatePhyOffset: res.LastUpdatePhyOffset,
	}).Encode(resp)
	return resp
}
