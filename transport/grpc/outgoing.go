package grpc

import (
	"crypto/md5"
	"fmt"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/compression"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// maxPlainBody bounds the body that a compressed one becomes on its way to a consumer.
const maxPlainBody = 32 << 20

// propertyMultiDispatch names the further queues in which RocketMQ has indexed a message. Consumers do not get it.
const propertyMultiDispatch = "INNER_MULTI_DISPATCH"

// fromRecord returns a stored message as a gRPC client gets it. The result may share the record's body. A body that a
// remoting client has compressed is decompressed, since not all gRPC clients can do that. If that fails, the message
// has the stored bytes and comes with the error.
func fromRecord(stored *record.Message, topic *pb.Resource) (*pb.Message, error) {
	return fromRecordWithin(stored, topic, maxPlainBody)
}

// fromRecordWithin is fromRecord that leaves a body compressed, with the encoding GZIP, if it would exceed the limit.
func fromRecordWithin(stored *record.Message, topic *pb.Resource, limit int) (*pb.Message, error) {
	system := &pb.SystemProperties{
		BornTimestamp:  timestamp(stored.BornTimestamp),
		StoreTimestamp: timestamp(stored.StoreTimestamp),
		StoreHost:      stored.StoreHost.String(),
		QueueId:        stored.QueueID,
		QueueOffset:    proto.Int64(stored.QueueOffset),
	}
	m := &pb.Message{Topic: topic, SystemProperties: system}
	readProperties(m, stored.Properties)
	if system.MessageId == "" {
		system.MessageId = string(record.AppendMessageID(nil, stored.StoreHost, stored.PhyOffset))
	}
	if system.BornHost == "" {
		system.BornHost = stored.BornHost.String()
	}
	body, err := compression.Body(stored, limit)
	switch {
	case err != nil: // some clients mark bodies that they do not compress
		setBody(m, stored.Body, pb.Encoding_IDENTITY)
	case len(body) > limit && stored.SysFlag&record.SysFlagCompressed != 0:
		// The clients for Java, Go and Python recognize zlib by its first bytes.
		setBody(m, stored.Body, pb.Encoding_GZIP)
	default:
		setBody(m, body, pb.Encoding_IDENTITY)
	}
	return m, err
}

func setBody(m *pb.Message, body []byte, encoding pb.Encoding) {
	m.Body, m.SystemProperties.BodyEncoding = body, encoding
	// Clients write a CRC32 in three different ways, but agree on MD5 in upper case.
	sum := md5.Sum(body)
	m.SystemProperties.BodyDigest = &pb.Digest{Type: pb.DigestType_MD5, Checksum: fmt.Sprintf("%X", sum[:])}
}

// readProperties sets the fields of a message that are stored as properties.
func readProperties(m *pb.Message, properties []byte) {
	system := m.SystemProperties
	var transaction, delayed bool
	record.RangeProperties(properties, func(name, value []byte) bool {
		switch string(name) {
		case record.PropertyUniqKey:
			system.MessageId = text(value)
		case record.PropertyTags:
			system.Tag = proto.String(text(value))
		case record.PropertyKeys:
			system.Keys = strings.Fields(text(value))
		case record.PropertyShardingKey:
			system.MessageGroup = proto.String(text(value))
		case record.PropertyPriority:
			if priority, ok := record.ParsePriority(value); ok {
				system.Priority = &priority
			}
		case record.PropertyLiteTopic:
			system.LiteTopic = proto.String(text(value))
		case propertyMultiDispatch:
		case propertyTraceContext:
			system.TraceContext = proto.String(text(value))
		case propertyBornHost:
			system.BornHost = text(value)
		case record.PropertyTransaction:
			transaction = string(value) == "true"
		case record.PropertyTimerDeliverMillis:
			if millis, err := strconv.ParseInt(string(value), 10, 64); err == nil {
				system.DeliveryTimestamp, delayed = timestamp(millis), true
			}
		case record.PropertyDelay, record.PropertyTimerDelayMillis, record.PropertyTimerDelaySeconds:
			delayed = delayed || string(value) != "0"
		case record.PropertyDLQOriginTopic:
			deadLetter(system).Topic = text(value)
		case record.PropertyDLQOriginMessageID:
			deadLetter(system).MessageId = text(value)
		default:
			if !reserved[string(name)] {
				if m.UserProperties == nil {
					m.UserProperties = map[string]string{}
				}
				m.UserProperties[text(name)] = text(value)
			}
		}
		return true
	})
	system.MessageType = rankedType(system, transaction, delayed)
}

func deadLetter(system *pb.SystemProperties) *pb.DeadLetterQueue {
	if system.DeadLetterQueue == nil {
		system.DeadLetterQueue = &pb.DeadLetterQueue{}
	}
	return system.DeadLetterQueue
}

// timestamp keeps a time within the range that clients accept: a remoting producer may store any number.
func timestamp(millis int64) *timestamppb.Timestamp {
	const endOf9999 = 253_402_300_799_000
	return timestamppb.New(time.UnixMilli(min(max(millis, 0), endOf9999)))
}
