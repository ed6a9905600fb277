package remoting

import "fmt"

// SendHeader is the header of SEND_MESSAGE (10), SEND_MESSAGE_V2 (310),
// SEND_BATCH_MESSAGE (320), SEND_REPLY_MESSAGE (324) and SEND_REPLY_MESSAGE_V2 (325)
// in one form (RocketMQ SendMessageRequestHeader and …V2). The byte slices are views
// of the command.
type SendHeader struct {
	ProducerGroup         []byte
	Topic                 []byte
	DefaultTopic          []byte
	DefaultTopicQueueNums int32
	QueueID               int32
	SysFlag               int32
	BornTimestamp         int64 // ms since the epoch, of the client's clock
	Flag                  int32
	Properties            []byte
	ReconsumeTimes        int32
	UnitMode              bool
	Batch                 bool
	MaxReconsumeTimes     int32
	HasMaxReconsumeTimes  bool
	BrokerName            []byte
	// BornHost is the client's ip:port when another node has passed its request on (BornHostField), else nil.
	BornHost []byte
	// Repeated says that a node sends the request again because it got no answer (RepeatedField).
	Repeated bool
	// Term is the leader's term as the node knew it that has passed the request on (TermField), else 0.
	Term uint64
}

// RaftMQ's ext fields for SendHeader.BornHost, SendHeader.Repeated and SendHeader.Term. RequestForwardedCall has
// TermField too.
const (
	BornHostField = "raftmqBornHost"
	RepeatedField = "raftmqRepeated"
	TermField     = "raftmqTerm"
)

// The answer to GET_TOPIC_CONFIG has these fields once the leader has dropped a duplicate for the topic, or has stored
// a message in doubt.
const (
	DuplicatesField = "raftmqDuplicates"
	InDoubtField    = "raftmqInDoubt"
)

// UsersCopyField of AUTH_LIST_USER and AUTH_LIST_ACL asks for the node's own copy instead of the home group's list.
const UsersCopyField = "raftmqCopy"

// BroadcastersField of the response to GET_TOPIC_CONFIG names, with commas, the first consumer groups for which the
// queues of a spread topic stay readable during an outage.
const BroadcastersField = "raftmqBroadcasters"

// Decode fills h from a command of code 10, 310, 320 (also 324, 325) without
// allocating. Absent fields are zero, except that queueId must be there: without it
// a RocketMQ broker fails too. On ErrFieldMissing or ErrFieldValue every field that
// could be read has been, so that a broker can still name the topic.
func (h *SendHeader) Decode(c *Command) error {
	*h = SendHeader{}
	d := fieldDecoder{}
	hasQueue := false
	switch c.Code {
	case RequestSendMessage, RequestSendReplyMessage:
		hasQueue = h.decodeNames(&d, c.Ext)
	case RequestSendMessageV2, RequestSendBatchMessage, RequestSendReplyMessageV2:
		hasQueue = h.decodeLetters(&d, c.Ext)
	default:
		return fmt.Errorf("%w: code %d is not a send", ErrRequestCode, c.Code)
	}
	if !hasQueue && d.bad == nil {
		return missing("queueId")
	}
	return d.err()
}

func (h *SendHeader) decodeNames(d *fieldDecoder, ext []Field) (hasQueue bool) {
	for i := range ext {
		f := &ext[i]
		switch f.Key {
		case "producerGroup":
			h.ProducerGroup = f.Value
		case "topic":
			h.Topic = f.Value
		case "defaultTopic":
			h.DefaultTopic = f.Value
		case "defaultTopicQueueNums":
			h.DefaultTopicQueueNums = d.int32(f)
		case "queueId":
			h.QueueID = d.int32(f)
			hasQueue = true
		case "sysFlag":
			h.SysFlag = d.int32(f)
		case "bornTimestamp":
			h.BornTimestamp = d.int64(f)
		case "flag":
			h.Flag = d.int32(f)
		case "properties":
			h.Properties = f.Value
		case "reconsumeTimes":
			h.ReconsumeTimes = d.int32(f)
		case "unitMode":
			h.UnitMode = parseBool(f.Value)
		case "batch":
			h.Batch = parseBool(f.Value)
		case "maxReconsumeTimes":
			h.MaxReconsumeTimes, h.HasMaxReconsumeTimes = d.int32(f), true
		case "bname":
			h.BrokerName = f.Value
		default:
			h.decodeOwn(d, f)
		}
	}
	return hasQueue
}

// decodeOwn reads a field that a node has added, which has one name in all forms of the request.
func (h *SendHeader) decodeOwn(d *fieldDecoder, f *Field) {
	switch f.Key {
	case BornHostField:
		h.BornHost = f.Value
	case RepeatedField:
		h.Repeated = true
	case TermField:
		h.Term = uint64(d.int64(f))
	}
}

func (h *SendHeader) decodeLetters(d *fieldDecoder, ext []Field) (hasQueue bool) {
	for i := range ext {
		f := &ext[i]
		if len(f.Key) != 1 {
			h.decodeOwn(d, f)
			continue
		}
		switch f.Key[0] {
		case 'a':
			h.ProducerGroup = f.Value
		case 'b':
			h.Topic = f.Value
		case 'c':
			h.DefaultTopic = f.Value
		case 'd':
			h.DefaultTopicQueueNums = d.int32(f)
		case 'e':
			h.QueueID = d.int32(f)
			hasQueue = true
		case 'f':
			h.SysFlag = d.int32(f)
		case 'g':
			h.BornTimestamp = d.int64(f)
		case 'h':
			h.Flag = d.int32(f)
		case 'i':
			h.Properties = f.Value
		case 'j':
			h.ReconsumeTimes = d.int32(f)
		case 'k':
			h.UnitMode = parseBool(f.Value)
		case 'l':
			h.MaxReconsumeTimes, h.HasMaxReconsumeTimes = d.int32(f), true
		case 'm':
			h.Batch = parseBool(f.Value)
		case 'n':
			h.BrokerName = f.Value
		}
	}
	return hasQueue
}
