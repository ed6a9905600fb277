package clientcall

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"raftmq/commitlog/record"
)

// origin is what a half message says about its sender.
type origin struct {
	mark    string         // record.PropertySender, which only a gRPC client's message has
	addr    netip.AddrPort // of its connection at that time
	process string         // "ip@pid" from the unique key, with which the clients for Java and Go begin their ids
}

// originOf reads a half message that has its real topic.
func originOf(half *record.Message) origin {
	o := origin{addr: half.BornHost}
	// A remoting producer may send a message on that it has received, with the mark of another client.
	if group, _ := record.Property(half.Properties, record.PropertyProducerGroup); bytes.Equal(group, half.Topic) {
		mark, _ := record.Property(half.Properties, record.PropertySender)
		o.mark = string(mark)
	}
	key, _ := record.Property(half.Properties, record.PropertyUniqKey)
	if b, err := hex.AppendDecode(nil, key); err == nil && len(b) == 16 {
		o.process = fmt.Sprint(netip.AddrFrom4([4]byte(b)), "@", binary.BigEndian.Uint16(b[4:]))
	}
	return o
}

// is reports whether a producer is certainly the sender.
func (o origin) is(p Producer) bool {
	if o.mark != "" {
		return o.mark == record.SenderMark(p.ID)
	}
	addr := parseAddr(p.Addr)
	return addr.Port() == o.addr.Port() && addr.Addr() == o.addr.Addr().Unmap()
}

func parseAddr(text string) netip.AddrPort {
	addr, _ := netip.ParseAddrPort(text)
	return netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
}

// among returns the connections of the sender. One that has connected again since the send is the only producer of its
// process, or else of its host.
func (o origin) among(producers []located) []located {
	matching := func(match func(Producer) bool) []located {
		return slices.DeleteFunc(slices.Clone(producers), func(p located) bool { return !match(p.Producer) })
	}
	if certain := matching(o.is); len(certain) > 0 || o.mark != "" {
		return certain
	}
	for _, match := range []func(Producer) bool{
		func(p Producer) bool { return o.process != "" && strings.HasPrefix(p.ID+"#", o.process+"#") },
		func(p Producer) bool { return parseAddr(p.Addr).Addr() == o.addr.Addr().Unmap() },
	} {
		likely := matching(match)
		if len(likely) > 0 && !slices.ContainsFunc(likely, func(p located) bool { return p.ID != likely[0].ID }) {
			return likely
		}
	}
	return nil
}
