package grpc

import (
	"bytes"
	"context"
	"net/netip"
	"strconv"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/transport/clientcall"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

// Checks knows which producers were asked about a transaction. It is a *clientcall.Calls.
type Checks interface {
	CheckAnswered(half int64, by clientcall.Producer)
	RollsBack(half *record.Message, by clientcall.Producer) (checked bool, err error)
}

// transactionID says where a half message is stored, so that any node can end its transaction at any time. An id that
// names no broker group belongs to the home group, whose ids so stay as they were when it was alone.
func (s *Server) transactionID(brokerGroup string, queueOffset, phyOffset int64) string {
	id := strconv.FormatInt(queueOffset, 10) + "-" + strconv.FormatInt(phyOffset, 10)
	if brokerGroup != s.cfg.Home {
		id += groupMark + brokerGroup
	}
	return id
}

// groupOfTransaction returns the broker group that an id names, which may be any text.
func (s *Server) groupOfTransaction(id string) string {
	if _, brokerGroup, named := strings.Cut(id, groupMark); named {
		return brokerGroup
	}
	return s.cfg.Home
}

func parseTransactionID(id string) (queueOffset, phyOffset int64, ok bool) {
	id, _, _ = strings.Cut(id, groupMark)
	first, second, _ := strings.Cut(id, "-")
	queueOffset, firstErr := strconv.ParseInt(first, 10, 64)
	phyOffset, secondErr := strconv.ParseInt(second, 10, 64)
	return queueOffset, phyOffset, firstErr == nil && secondErr == nil && phyOffset >= 0
}

func (c *call) endTransaction(
	ctx context.Context, request *pb.EndTransactionRequest,
) (*pb.EndTransactionResponse, error) {
	if _, err := c.publishes(request.GetTopic()); err != nil {
		return nil, err
	}
	setSender(request, c.session.clientID)
	brokerGroup := c.server.groupOfTransaction(request.TransactionId)
	if !c.server.listed(brokerGroup) {
		brokerGroup = c.server.own() // which refuses it
	}
	_, err := endHalf.ask(ctx, c.server, brokerGroup, c.from(), request)
	return nil, err
}

var endHalf = operation[pb.EndTransactionRequest, nothing]{name: "EndTransaction", run: (*Server).endHalf}

func (s *Server) endHalf(
	ctx context.Context, from netip.AddrPort, request *pb.EndTransactionRequest,
) (*nothing, error) {
	topic := request.GetTopic().GetName()
	unknown := fail(pb.Code_INVALID_TRANSACTION_ID, "topic %s has no transaction %s with the message %s", topic,
		shown(request.TransactionId), shown(request.MessageId))
	queueOffset, phyOffset, ok := parseTransactionID(request.TransactionId)
	ok = ok && s.groupOfTransaction(request.TransactionId) == s.own()
	how := request.Resolution
	var answersCheck func(*record.Message) (bool, error)
	if ok && request.Source != pb.TransactionSource_SOURCE_CLIENT { // the Go client names no source
		by := clientcall.Producer{ID: senderOf(request), Addr: from.String()}
		s.cfg.Checks.CheckAnswered(queueOffset, by)
		answersCheck = func(half *record.Message) (bool, error) { return s.cfg.Checks.RollsBack(half, by) }
	}
	switch {
	case !ok:
		return nil, unknown
	case how == pb.TransactionResolution_TRANSACTION_RESOLUTION_UNSPECIFIED:
		return &nothing{}, nil // the Go client's answer to a check whose outcome it does not know yet
	case how != pb.TransactionResolution_COMMIT && how != pb.TransactionResolution_ROLLBACK:
		return nil, fail(pb.Code_BAD_REQUEST, "the resolution is %s, allowed are COMMIT and ROLLBACK", how)
	}
	s.messaging.Queues.AwaitRecord(ctx, phyOffset)
	err := await(ctx, func(done func(error)) {
		s.messaging.Transactions.End(messaging.End{
			PhyOffset:    phyOffset,
			QueueOffset:  queueOffset,
			Group:        topic,
			Commit:       how == pb.TransactionResolution_COMMIT,
			AnswersCheck: answersCheck,
			May: func(half *record.Message) error { // the id comes from outside, and only the topic was checked
				id, _ := record.Property(half.Properties, record.PropertyUniqKey)
				if string(half.Topic) != topic || string(id) != request.MessageId {
					return unknown
				}
				return nil
			},
		}, done)
	})
	if isAny(err, messaging.ErrNoMessage, messaging.ErrWrongProducerGroup, messaging.ErrWrongHalfOffset) {
		err = unknown
	} else if isAny(err, messaging.ErrCommitted, messaging.ErrRolledBack, messaging.ErrGivenUp, messaging.ErrResumed,
		clientcall.ErrNotSender) {
		err = fail(pb.Code_BAD_REQUEST, "%v", err)
	}
	return &nothing{}, err
}

// CheckTransaction implements clientcall.Conn: it asks the producer how a transaction has ended.
func (s *session) CheckTransaction(half *record.Message) error {
	return s.CheckTransactionOf(s.server.own(), half)
}

// CheckTransactionOf implements clientcall.Routed.
func (s *session) CheckTransactionOf(brokerGroup string, half *record.Message) error {
	m, _ := fromRecord(half, &pb.Resource{Name: text(half.Topic)}) // the producer needs no body to decide
	m.Body = bytes.Clone(m.Body)
	return s.tell(&pb.TelemetryCommand{
		Status: statusOf(nil),
		Command: &pb.TelemetryCommand_RecoverOrphanedTransactionCommand{
			RecoverOrphanedTransactionCommand: &pb.RecoverOrphanedTransactionCommand{
				Message:       m,
				TransactionId: s.server.transactionID(brokerGroup, half.QueueOffset, half.PhyOffset),
			},
		},
	})
}
