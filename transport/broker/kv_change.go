package broker

import (
	"context"

	"raftmq/fsm/command"
	"raftmq/transport/answer"
)

// kvChange is the new value of an entry of the KV table; "" deletes it. The table holds the
// additional settings that topics and groups have in 5.x, since nodes of all versions have that
// table.
type kvChange struct {
	namespace, key string
	was, becomes   string
}

// putKV stores a change, if the value is a new one.
func (b *Broker) putKV(c kvChange) *answer.Refusal {
	if c.was == c.becomes {
		return nil
	}
	ctx, cancel := context.WithTimeout(b.ctx, changeTimeout)
	defer cancel()
	var err error
	if c.becomes == "" {
		err = b.svc.Change(ctx, command.KindKVDelete, command.KVDelete{Namespace: c.namespace, Key: c.key})
	} else {
		err = b.svc.Change(ctx, command.KindKVPut, command.KVPut{Namespace: c.namespace, Key: c.key, Value: c.becomes})
	}
	if err != nil {
		return refusalOf(err)
	}
	return nil
}
