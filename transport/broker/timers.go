package broker

import (
	"raftmq/fsm/messaging"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// recall serves RECALL_MESSAGE on the leader.
func (b *Broker) recall(r transport.Responder, cmd *remoting.Command) {
	b.svc.Recall(cmd.GetString("topic"), cmd.GetString("recallHandle"), cmd.GetString("producerGroup"),
		r.Conn.RemoteAddr(), func(uniqueKey string, err error) {
			if err != nil {
				answer.Result(r, err)
				return
			}
			r.Reply(&remoting.Command{Ext: []remoting.Field{
				{Key: "msgId", Value: []byte(uniqueKey)}, {Key: messaging.PropertyRegion, Value: region},
			}})
		})
}
