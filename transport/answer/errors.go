package answer

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/phrase"
	"raftmq/transport"
	"raftmq/transport/remoting"
)

// RemarkUnavailable begins every remark of code 14. Nodes tell its meanings apart by remoting.UnavailableOf.
const RemarkUnavailable = "service not available now. "

// RemarkNotResumed is the remark of a half message that cannot be resumed.
const RemarkNotResumed = "Put message back to RMQ_SYS_TRANS_HALF_TOPIC failed."

const (
	remarkNotWriteable = RemarkUnavailable + "It may be caused by one of the following reasons: " + phrase.DiskFull +
		" [{value}], messages are put to the slave, message store has been shut down, etc."
	remarkIllegal = "message is illegal, maybe msg body or properties length not matched. msg body length limit " +
		"{number}B, msg properties length limit 32KB."

	failed      = remoting.ResponseSystemError
	busy        = remoting.ResponseSystemBusy
	unavailable = remoting.ResponseServiceNotAvailable
	illegal     = remoting.ResponseMessageIllegal
	forbidden   = remoting.ResponseNoPermission
	noTopic     = remoting.ResponseTopicNotExist
	noGroup     = remoting.ResponseSubscriptionGroupNotExist
	badFilter   = remoting.ResponseSubscriptionParseFailed

	// These are RocketMQ 5.5's codes for the limits of lite topics.
	tooManyLiteTopics        = 2017
	tooManyLiteSubscriptions = 2018
)

type refusals map[messaging.Reason]Refusal

// byReason has the code and the remark of each reason. Where RocketMQ 4.9.4 has a remark, it is that one. Of fills in
// the words in braces.
var byReason = refusals{
	messaging.ErrNotLeader:      {unavailable, RemarkUnavailable + "{error}"},
	messaging.ErrOutcomeUnknown: {unavailable, RemarkUnavailable + "{error}"},
	messaging.ErrFailed:         {unavailable, RemarkUnavailable + phrase.CommandFailed + ": {error}"},
	messaging.ErrNoResult:       {failed, "UNKNOWN_ERROR"},
	messaging.ErrBusy:           {busy, RemarkRejected},
	messaging.ErrStopping:       {unavailable, remarkNotWriteable + phrase.Stopping},
	messaging.ErrNotWriteable:   {unavailable, remarkNotWriteable},
	messaging.ErrPeersFull: {unavailable,
		RemarkUnavailable + "The disks of so many replicas are full that " + phrase.MajorityFull + " the message"},
	messaging.ErrNoSegment:    {failed, "create mapped file failed, server is busy or broken."},
	messaging.ErrStoreStalled: {failed, "[PC_SYNCHRONIZED]broker busy, start flow control for a while"},
	messaging.ErrNotReadable:  {failed, "store getMessage return null"},
	messaging.ErrNoSettings:   {unavailable, RemarkUnavailable + "The cluster settings are not known yet."},
	messaging.ErrRecovering: {unavailable,
		RemarkUnavailable + "This node has not heard of a leader since it started."},
	messaging.ErrBehind:         {unavailable, RemarkUnavailable + "This node may be behind: "},
	messaging.ErrTooManyReads:   {busy, RemarkOverload},
	messaging.ErrTooManyWaiting: {remoting.ResponsePollingFull, "NO_MESSAGE_IN_QUEUE"},
	messaging.ErrSendRate:       {busy, "{error}"},
	messaging.ErrUserLimit:      {busy, "{error}"},

	messaging.ErrForbidden:  {forbidden, "{error}"},
	messaging.ErrInvalid:    {failed, "{error}"},
	messaging.ErrBlankTopic: {failed, "The specified topic is blank."},
	messaging.ErrTopicCharacters: {failed,
		"The specified topic contains illegal characters, allowing only " + record.NamePattern},
	messaging.ErrTopicLength:        {failed, "The specified topic is longer than topic max length."},
	messaging.ErrGroupName:          {failed, "{error}"},
	messaging.ErrReservedTopic:      {forbidden, "Sending message to topic[{name}] is forbidden."},
	messaging.ErrNoTopic:            {noTopic, "topic[{name}] not exist, apply first please!" + FAQHint},
	messaging.ErrNoGroup:            {noGroup, "subscription group not exist, {name} " + FAQHint},
	messaging.ErrNoQueue:            {failed, "request queueId[{number}] is illegal, {topic} Producer: {client}"},
	messaging.ErrGroupDisabled:      {forbidden, "subscription group no permission, {name}"},
	messaging.ErrTopicNotReadable:   {forbidden, "the topic[{name}] pulling message is forbidden"},
	messaging.ErrTopicNotWriteable:  {forbidden, "the topic[{name}] sending message is forbidden"},
	messaging.ErrQuota:              {forbidden, "{error}"},
	messaging.ErrIllegalMessage:     {illegal, "{error}"},
	messaging.ErrMessageType:        {illegal, "{error}"},
	messaging.ErrTooLarge:           {illegal, "the " + remarkIllegal},
	messaging.ErrPropertiesTooLarge: {illegal, "{error}"},
	messaging.ErrNoMessage:          {failed, "can not find message by the offset, {number}"},
	messaging.ErrWrongProducerGroup: {failed, "The producer group wrong"},
	messaging.ErrWrongHalfOffset:    {failed, "The transaction state table offset wrong"},
	messaging.ErrCommitted:          {failed, "{error}"},
	messaging.ErrRolledBack:         {failed, "{error}"},
	messaging.ErrGivenUp:            {failed, "{error}"},
	messaging.ErrResumed:            {failed, "{error}"},
	messaging.ErrNotResumable:       {failed, RemarkNotResumed},
	messaging.ErrStaleHandle:        {remoting.ResponseNoMessage, "{error}"},
	messaging.ErrLevel:              {remoting.ResponseRequestCodeNotSupported, "{error}"},
	messaging.ErrTimerTime:          {illegal, "{error}"},
	messaging.ErrTimerLevel:         {illegal, "{error}"},
	messaging.ErrRecallHandle:       {remoting.ResponseIllegalOperation, "recall failed: {error}"},
	messaging.ErrRecallLate:         {remoting.ResponseIllegalOperation, "recall failed: {error}"},
	messaging.ErrFilterType:         {failed, "The broker does not support consumer to filter message by {name}"},
	messaging.ErrFilter:             {badFilter, "{error}"},

	messaging.ErrLiteTopic:             {illegal, "{error}"},
	messaging.ErrLiteBinding:           {remoting.ResponseInvalidParameter, "{error}"},
	messaging.ErrLiteTopicLimit:        {tooManyLiteTopics, "{error}"},
	messaging.ErrLiteSubscriptionLimit: {tooManyLiteSubscriptions, "{error}"},
}

var ofPull = refusals{
	messaging.ErrNoTopic: {noTopic, "topic[{name}] not exist, apply first please! " + FAQHint},
	messaging.ErrNoGroup: {noGroup, "subscription group [{name}] does not exist, {value}" + FAQHint},
	messaging.ErrNoQueue: {failed,
		"queueId[{number}] is illegal, topic:[{name}] topicConfig.readQueueNums:[{readQueues}] consumer:[/{client}]"},
	messaging.ErrFilter: {badFilter, "parse the consumer's subscription failed"},
}

var ofPop = refusals{
	messaging.ErrNoTopic: ofPull[messaging.ErrNoTopic],
	messaging.ErrNoGroup: ofPull[messaging.ErrNoGroup],
	messaging.ErrNoQueue: {remoting.ResponseInvalidParameter, ofPull[messaging.ErrNoQueue].Remark},
	messaging.ErrInvalid: {remoting.ResponseInvalidParameter, "{error}"},
}

var ofAck = refusals{
	messaging.ErrNoQueue:   {illegal, ofPull[messaging.ErrNoQueue].Remark},
	messaging.ErrNoMessage: {remoting.ResponseNoMessage, "offset {number} is not in the queue"},
	messaging.ErrInvalid:   ofPop[messaging.ErrInvalid],
}

// byRequest has the answers in which one of RocketMQ's processors differs from byReason.
var byRequest = map[int32]refusals{
	remoting.RequestPullMessage:                ofPull,
	remoting.RequestLitePullMessage:            ofPull,
	remoting.RequestPopMessage:                 ofPop,
	remoting.RequestPeekMessage:                ofPop,
	remoting.RequestNotification:               ofPop,
	remoting.RequestPollingInfo:                ofPop,
	remoting.RequestAckMessage:                 ofAck,
	remoting.RequestBatchAckMessage:            ofAck,
	remoting.RequestChangeMessageInvisibleTime: ofAck,
	remoting.RequestConsumerSendMsgBack: {
		messaging.ErrNoMessage: {failed, "look message by offset failed, {number}"},
		messaging.ErrTooLarge:  {failed, "MESSAGE_ILLEGAL"},
	},
	remoting.RequestEndTransaction: {
		messaging.ErrNoMessage:    {failed, "Find prepared transaction message failed"},
		messaging.ErrTooLarge:     {illegal, "The " + remarkIllegal},
		messaging.ErrNotWriteable: {unavailable, "Service not available now."},
		messaging.ErrPeersFull:    {unavailable, "Service not available now."},
		messaging.ErrNoSegment:    {failed, "Create mapped file failed."},
		messaging.ErrStoreStalled: {failed, "OS page cache busy, please try another machine"},
	},
	remoting.RequestResumeCheckHalfMessage: {messaging.ErrNoMessage: {failed, RemarkNotResumed}},
}

// Of returns the answer to a request that failed. A Refusal stays as it is. Any other error that is not a
// messaging.Error gets code 1 and its own text, as an exception does in a Java broker.
func Of(r transport.Responder, err error) *Refusal {
	if f, ok := errors.AsType[*Refusal](err); ok {
		return f
	}
	e, ok := errors.AsType[*messaging.Error](err)
	if !ok {
		return &Refusal{failed, err.Error()}
	}
	f, ok := byRequest[r.Code][e.Reason]
	if !ok {
		if f, ok = byReason[e.Reason]; !ok {
			return &Refusal{failed, err.Error()}
		}
	}
	if e.Unconfirmed != nil {
		f.Remark += Of(r, e.Unconfirmed).Remark
	} else if strings.Contains(f.Remark, "{") {
		facts := []string{"{error}", e.Error(), "{name}", e.Name, "{value}", e.Value,
			"{number}", strconv.FormatInt(e.Number, 10)}
		if e.Reason == messaging.ErrNoQueue {
			facts = append(facts, "{topic}", describeTopic(e.Topic), "{client}", r.Conn.RemoteAddr().String(),
				"{readQueues}", strconv.Itoa(int(e.Topic.ReadQueueNums)))
		}
		f.Remark = strings.NewReplacer(facts...).Replace(f.Remark)
	}
	if e.Reason == messaging.ErrOutcomeUnknown && remoting.UnavailableOf(f.Remark) != remoting.OutcomeUnknown {
		f.Remark += "; " + phrase.OutcomeUnknown
	}
	return &f
}

// Result answers 0 if err is nil, and otherwise as Of says.
func Result(r transport.Responder, err error) {
	if err == nil {
		Success(r)
		return
	}
	Refused(r, Of(r, err))
}

// ResultWithExt is Result for a request whose answers have an empty ext map; see EmptyExt.
func ResultWithExt(r transport.Responder, err error) {
	f := &Refusal{}
	if err != nil {
		f = Of(r, err)
	}
	EmptyExt(r, f.Code, f.Remark)
}

// describeTopic returns the text of RocketMQ's TopicConfig.toString.
func describeTopic(t command.TopicConfig) string {
	perm := []byte("---")
	for i, bit := range [3]int32{metadata.PermRead, metadata.PermWrite, metadata.PermInherit} {
		if t.Perm&bit != 0 {
			perm[i] = "RWX"[i]
		}
	}
	return fmt.Sprintf("TopicConfig [topicName=%s, readQueueNums=%d, writeQueueNums=%d, perm=%s, topicFilterType=%s, "+
		"topicSysFlag=%d, order=%t]", t.TopicName, t.ReadQueueNums, t.WriteQueueNums, perm, t.TopicFilterType,
		t.TopicSysFlag, t.Order)
}
