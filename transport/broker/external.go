package broker

import (
	"bytes"

	"raftmq/commitlog/record"
	"raftmq/transport"
)

// offsetDigits is the length of the physical offset that ends a message id.
const offsetDigits = 16

// idsFor returns message ids, separated by commas, as the side of a request sees them. Tools connect to the host in an
// id, so outside it is the leader's external address.
func (b *Broker) idsFor(r transport.Responder, ids []byte) []byte {
	if !r.External || len(ids) == 0 {
		return ids
	}
	_, host := b.cfg.ExternalLeader()
	if !host.IsValid() {
		return ids
	}
	prefix := record.AppendMessageID(nil, host, 0)
	prefix = prefix[:len(prefix)-offsetDigits]
	out := make([]byte, 0, len(ids)+1)
	for id := range bytes.SplitSeq(ids, []byte{','}) {
		out = append(append(append(out, prefix...), id[len(id)-offsetDigits:]...), ',')
	}
	return out[:len(out)-1]
}
