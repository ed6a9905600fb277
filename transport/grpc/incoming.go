package grpc

import (
	"bytes"
	"compress/gzip"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

// Limits of a message. The first four are those of RocketMQ's proxy.
const (
	maxUserProperties = 128
	// maxPropertyBytes bounds the names and values of user properties, the tag and the keys together.
	maxPropertyBytes = 16 << 10
	maxMessageGroup  = 63
	maxRecovery      = time.Hour
	maxMessageID     = 128
	// maxNote bounds the born host and the trace context.
	maxNote = 1 << 10
)

// Properties in which RocketMQ's proxy stores fields of a message.
const (
	propertyTraceContext = "TRACE_CONTEXT"
	propertyBornHost     = "__BORNHOST"
)

// reserved are the properties of RocketMQ itself (MessageConst.STRING_HASH_SET). A producer cannot set them, and a
// consumer does not get them as user properties.
var reserved = func() map[string]bool {
	names := map[string]bool{}
	for name := range strings.FieldsSeq(`KEYS TAGS WAIT DELAY RETRY_TOPIC REAL_TOPIC REAL_QID TRAN_MSG PGROUP MIN_OFFSET
		MAX_OFFSET BUYER_ID ORIGIN_MESSAGE_ID TRANSFER_FLAG CORRECTION_FLAG MQ2_FLAG RECONSUME_TIME MSG_REGION TRACE_ON
		UNIQ_KEY EXTEND_UNIQ_INFO MAX_RECONSUME_TIMES CONSUME_START_TIME POP_CK POP_CK_OFFSET 1ST_POP_TIME
		TRAN_PREPARED_QUEUE_OFFSET DUP_INFO INSTANCE_ID CORRELATION_ID REPLY_TO_CLIENT TTL ARRIVE_TIME PUSH_REPLY_TIME
		CLUSTER MSG_TYPE INNER_MULTI_QUEUE_OFFSET TIMER_DELAY_MS TIMER_DELAY_SEC TIMER_DELIVER_MS TIMER_ENQUEUE_MS
		TIMER_DEQUEUE_MS TIMER_ROLL_TIMES TIMER_OUT_MS TIMER_DEL_UNIQKEY TIMER_DELAY_LEVEL __BORNHOST BORN_TIMESTAMP
		DLQ_ORIGIN_TOPIC DLQ_ORIGIN_MESSAGE_ID __CRC32# ` + record.PropertySender + " " + record.PropertyFirstTopic +
		" " + record.PropertyExcused + " " + record.PropertyPriority + " " + record.PropertyLiteTopic +
		" " + record.PropertyLiteLink) {
		names[name] = true
	}
	return names
}()

// toRecord checks a producer's message and returns it as it is stored, without its queue and hosts.
func toRecord(m *pb.Message, maxBody int, now time.Time) (stored record.Message, err error) {
	system := m.GetSystemProperties()
	if err := checkSystemProperties(system); err != nil {
		return stored, err
	}
	if err := checkUserProperties(m.GetUserProperties(), system); err != nil {
		return stored, err
	}
	if stored.Body, err = plainBody(m, maxBody); err != nil {
		return stored, err
	}
	stored.Topic, stored.BornTimestamp = []byte(m.GetTopic().GetName()), now.UnixMilli()
	if born := system.GetBornTimestamp(); born.IsValid() {
		stored.BornTimestamp = born.AsTime().UnixMilli()
	}
	p := make([]byte, 0, 256)
	if len(m.UserProperties) > 0 { // Sorting allocates even for an empty map.
		for _, name := range slices.Sorted(maps.Keys(m.UserProperties)) {
			p = record.AppendProperty(p, name, m.UserProperties[name])
		}
	}
	p = record.AppendProperty(p, record.PropertyUniqKey, system.MessageId)
	p = record.AppendProperty(p, record.PropertyTags, system.GetTag())
	p = record.AppendProperty(p, record.PropertyKeys, strings.Join(system.Keys, " "))
	p = record.AppendProperty(p, record.PropertyShardingKey, system.GetMessageGroup())
	p = record.AppendProperty(p, propertyTraceContext, system.GetTraceContext())
	p = record.AppendProperty(p, propertyBornHost, system.BornHost)
	if at := system.DeliveryTimestamp; at != nil {
		// Rounded up, so that the message is never early.
		millis := at.AsTime().Add(time.Millisecond - 1).UnixMilli()
		p = record.AppendProperty(p, record.PropertyTimerDeliverMillis, strconv.FormatInt(millis, 10))
	}
	if typeOf(system) == pb.MessageType_PRIORITY {
		p = record.AppendProperty(p, record.PropertyPriority, strconv.Itoa(int(system.GetPriority())))
	}
	if typeOf(system) == pb.MessageType_LITE {
		p = record.AppendProperty(p, record.PropertyLiteTopic, system.GetLiteTopic())
	}
	if typeOf(system) == pb.MessageType_TRANSACTION {
		stored.SysFlag = record.SysFlagPrepared
		p = record.AppendProperty(p, record.PropertyTransaction, "true")
		p = record.AppendProperty(p, record.PropertyProducerGroup, stored.Topic) // gRPC producers have no group
		if seconds := system.OrphanedTransactionRecoveryDuration.GetSeconds(); seconds > 0 {
			p = record.AppendProperty(p, record.PropertyCheckImmunity, strconv.FormatInt(seconds, 10))
		}
	}
	stored.Properties = p
	return stored, nil
}

func checkSystemProperties(system *pb.SystemProperties) error {
	id, tag, group := system.GetMessageId(), system.GetTag(), system.GetMessageGroup()
	switch {
	case id == "" || len(id) > maxMessageID || !printable(id) || strings.Contains(id, " "):
		return fail(pb.Code_ILLEGAL_MESSAGE_ID, "message id %s: it must have 1 to %d characters, without blanks and "+
			"control characters", shown(id), maxMessageID)
	case tag != "" && (blank(tag) || !printable(tag) || strings.Contains(tag, "|")):
		return fail(pb.Code_ILLEGAL_MESSAGE_TAG, "tag %s: it must not be blank, or have | or control characters",
			shown(tag))
	case group != "" && (blank(group) || !printable(group) || len(group) > maxMessageGroup):
		return fail(pb.Code_ILLEGAL_MESSAGE_GROUP, "message group %s: it must not be blank, or have control "+
			"characters or more than %d bytes", shown(group), maxMessageGroup)
	case system.DeliveryTimestamp != nil && !system.DeliveryTimestamp.IsValid():
		return fail(pb.Code_ILLEGAL_DELIVERY_TIME, "the delivery time is not within the years 1 to 9999")
	case system.OrphanedTransactionRecoveryDuration.AsDuration() > maxRecovery:
		return fail(pb.Code_BAD_REQUEST, "the time until the first check of a transaction is %s, allowed is %s",
			system.OrphanedTransactionRecoveryDuration.AsDuration(), maxRecovery)
	case system.GetPriority() < 0:
		return fail(pb.Code_BAD_REQUEST, "the priority is %d, allowed are 0 and more", system.GetPriority())
	case system.GetLiteTopic() != "" && !record.ValidLiteTopic(system.GetLiteTopic()):
		return fail(pb.Code_ILLEGAL_LITE_TOPIC, "lite topic %s: a name has %s", shown(system.GetLiteTopic()),
			record.LiteTopicRule)
	}
	for _, note := range []string{system.BornHost, system.GetTraceContext()} {
		if len(note) > maxNote || !printable(note) {
			return fail(pb.Code_BAD_REQUEST, "born host or trace context %s: it must not have control characters or "+
				"more than %d bytes", shown(note), maxNote)
		}
	}
	for _, key := range system.Keys {
		if blank(key) || !printable(key) {
			return fail(pb.Code_ILLEGAL_MESSAGE_KEY, "key %s: it must not be blank or have control characters",
				shown(key))
		}
	}
	return nil
}

func checkUserProperties(properties map[string]string, system *pb.SystemProperties) error {
	if len(properties) > maxUserProperties {
		return fail(pb.Code_MESSAGE_PROPERTIES_TOO_LARGE, "the message has %d properties, allowed are %d",
			len(properties), maxUserProperties)
	}
	size := len(system.GetTag())
	for _, key := range system.Keys {
		size += len(key)
	}
	for name, value := range properties {
		switch size += len(name) + len(value); {
		case reserved[name]:
			return fail(pb.Code_ILLEGAL_MESSAGE_PROPERTY_KEY, "the property name %s is reserved", name)
		case name == "" || !printable(name) || !printable(value):
			return fail(pb.Code_ILLEGAL_MESSAGE_PROPERTY_KEY, "property %s: its name must not be empty, and name and "+
				"value must not have control characters", shown(name))
		}
	}
	if size > maxPropertyBytes {
		return fail(pb.Code_MESSAGE_PROPERTIES_TOO_LARGE, "properties, tag and keys have %d bytes, allowed are %d",
			size, maxPropertyBytes)
	}
	return nil
}

// plainBody returns the body of a message, decompressed: remoting clients do not know gzip.
func plainBody(m *pb.Message, limit int) ([]byte, error) {
	body := m.GetBody()
	switch encoding := m.SystemProperties.BodyEncoding; {
	case encoding == pb.Encoding_GZIP && len(body) > 0:
		r, err := gzip.NewReader(bytes.NewReader(body))
		if err == nil {
			body, err = io.ReadAll(io.LimitReader(r, int64(limit)+1))
		}
		if err != nil {
			return nil, fail(pb.Code_MESSAGE_CORRUPTED, "the GZIP body cannot be decompressed: %v", err)
		}
	case encoding > pb.Encoding_GZIP:
		return nil, fail(pb.Code_BAD_REQUEST, "the body's encoding is %s, allowed are IDENTITY and GZIP", encoding)
	}
	switch {
	case len(body) == 0:
		return nil, fail(pb.Code_MESSAGE_BODY_EMPTY, "the message has no body")
	case len(body) > limit:
		return nil, fail(pb.Code_MESSAGE_BODY_TOO_LARGE, "the body has more than %d bytes (--max-message-size)", limit)
	}
	return body, nil
}
