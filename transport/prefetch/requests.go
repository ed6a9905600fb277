package prefetch

import (
	"cmp"
	"strconv"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/queues"
	"raftmq/transport/remoting"
)

// fetch reads what a request needs, which starts the downloads. Malformed requests are left to their handlers.
func (w *Waiter) fetch(cmd *remoting.Command) error {
	switch cmd.Code {
	case remoting.RequestConsumerSendMsgBack, remoting.RequestViewMessageByID:
		return w.Queues.FetchRecord(number(cmd, "offset"))
	case remoting.RequestEndTransaction:
		return w.Queues.FetchRecord(number(cmd, "commitLogOffset"))
	case remoting.RequestResumeCheckHalfMessage:
		return w.fetchByID(cmd.GetString("msgId"))
	case remoting.RequestQueryMessage:
		return w.fetchByID(cmd.GetString("key"))
	}
	topic, queueID := cmd.GetString("topic"), int32(number(cmd, "queueId"))
	if _, tiered := w.Tables.Tier().Topics[topic]; !tiered {
		return nil
	}
	switch cmd.Code {
	case remoting.RequestSearchOffsetByTimestamp, remoting.RequestInvokeBrokerToResetOffset:
		return w.searchByTime(cmd, topic, queueID)
	case remoting.RequestQueryConsumerOffset:
		return w.searchStart(cmd.GetString("consumerGroup"), topic, queueID)
	case remoting.RequestGetEarliestMsgStoreTime:
		return w.fetchMessage(topic, queueID, w.Queues.Span(topic, queueID).First)
	case remoting.RequestQueryConsumeQueue:
		return w.fetchMessage(topic, queueID, number(cmd, "index"))
	}
	return nil
}

// number returns a field of a request, or -1.
func number(cmd *remoting.Command, field string) int64 {
	n, err := strconv.ParseInt(cmd.GetString(field), 10, 64)
	if err != nil {
		return -1
	}
	return n
}

func (w *Waiter) fetchByID(id string) error {
	_, phyOffset, err := record.ParseMessageID(id)
	if err != nil {
		return err
	}
	return w.Queues.FetchRecord(phyOffset)
}

func (w *Waiter) fetchMessage(topic string, queueID int32, offset int64) error {
	if offset < 0 || offset >= w.Tables.TieredQueue(topic, queueID).End {
		return nil
	}
	return w.Queues.MessageAt(topic, queueID, offset, func(record.View) error { return nil })
}

// searchByTime starts the searches in all tiered queues at once, unless the request names a queue.
func (w *Waiter) searchByTime(cmd *remoting.Command, topic string, queueID int32) (failure error) {
	millis, search := number(cmd, "timestamp"), w.Queues.OffsetByTime
	if strings.EqualFold(cmd.GetString("boundaryType"), "upper") {
		search = w.Queues.LastOffsetByTime
	}
	if queueID >= 0 {
		_, err := search(topic, queueID, millis)
		return err
	}
	for id := range w.Tables.Tier().Topics[topic].Queues {
		_, err := search(topic, id, millis)
		failure = cmp.Or(failure, err)
	}
	return failure
}

func (w *Waiter) searchStart(group, topic string, queueID int32) error {
	if _, has := w.Tables.ConsumerOffset(group, topic, queueID); has || queueID < 0 {
		return nil
	}
	_, _, err := w.Queues.PullStart(group, topic, queueID, queues.FromLast)
	return err
}
