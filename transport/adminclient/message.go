package adminclient

import (
	"bytes"
	"time"
	"unicode/utf8"

	"raftmq/commitlog/record"
	"raftmq/transport/compression"
)

// Message is a stored message as commands and HTTP pages show it.
type Message struct {
	Topic string `json:"topic"`
	// Broker names the broker group that has it, if the cluster has several.
	Broker     string            `json:"broker,omitempty"`
	Queue      int32             `json:"queue"`
	Offset     int64             `json:"offset"`
	ID         string            `json:"id"` // the broker's; the client's is the property UNIQ_KEY
	Born       time.Time         `json:"born"`
	BornHost   string            `json:"bornHost"`
	Stored     time.Time         `json:"stored"`
	Reconsumed int32             `json:"reconsumeTimes,omitempty"` // how often it was sent back for a retry
	Tag        string            `json:"tag,omitempty"`
	Keys       string            `json:"keys,omitempty"`
	Properties map[string]string `json:"properties"`
	// PropertiesBase64 is the properties as they are stored, when they are not UTF-8.
	PropertiesBase64 []byte `json:"propertiesBase64,omitempty"`
	// Flag is a number of the application's.
	Flag int32 `json:"flag,omitempty"`
	// Compression is zlib, lz4 or zstd if the producer compressed the body, which is decompressed here.
	Compression string `json:"compression,omitempty"`
	Body        string `json:"body"`
	// BodyBase64 is the body when it is not UTF-8, which a JSON text can't hold.
	BodyBase64 []byte `json:"bodyBase64,omitempty"`

	// Problem is why the body is as it is stored, though it is marked as compressed.
	Problem string `json:"problem,omitempty"`
	// Truncated: the body is longer than this (WithBodyLimit).
	Truncated bool `json:"truncated,omitempty"`

	broker string // also in a cluster of one group
	size   int    // of the body as it is stored
}

// UniqueKey is the id that the producer gave the message, "" for none.
func (m *Message) UniqueKey() string { return m.Properties[record.PropertyUniqKey] }

// Journey returns the properties that say where a copy of a message belongs, in their stored form.
func (m *Message) Journey() (props []byte) {
	for _, name := range []string{record.PropertyRealTopic, record.PropertyRetryTopic, record.PropertyFirstTopic,
		record.PropertyFirstPopTime} {
		props = record.AppendProperty(props, name, m.Properties[name])
	}
	return props
}

// FirstTopic is where the message was sent first: retries and dead letters are in topics of their group.
func (m *Message) FirstTopic() string {
	if first := m.Properties[record.PropertyRetryTopic]; first != "" {
		return first
	}
	return m.Topic
}

// DecodeMessages decodes contiguous records.
func DecodeMessages(body []byte) ([]Message, error) { return decodeMessages(body, 0) }

func decodeMessages(body []byte, bodyLimit int) ([]Message, error) {
	records, err := decodeRecords(body)
	var messages []Message
	for i := range records {
		messages = append(messages, messageOf(&records[i], bodyLimit))
	}
	return messages, err
}

// found notes the broker group that has a message.
func (svc MessageService) found(m *Message, broker string) {
	m.broker = broker
	if svc.client.cluster.Several() {
		m.Broker = broker
	}
}

// messagesOf decodes the records that a broker group has answered.
func (svc MessageService) messagesOf(broker string, body []byte) ([]Message, error) {
	messages, err := decodeMessages(body, svc.client.bodyLimit)
	for i := range messages {
		svc.found(&messages[i], broker)
	}
	return messages, err
}

func decodeRecords(body []byte) (records []record.Message, _ error) {
	for len(body) > 0 {
		var m record.Message
		n, err := record.Decode(body, &m)
		if err != nil {
			return nil, err
		}
		body = body[n:]
		records = append(records, m)
	}
	return records, nil
}

func messageOf(m *record.Message, bodyLimit int) Message {
	properties := map[string]string{}
	record.RangeProperties(m.Properties, func(name, value []byte) bool {
		properties[string(name)] = string(value)
		return true
	})
	shown := Message{
		Topic:       string(m.Topic),
		Queue:       m.QueueID,
		Offset:      m.QueueOffset,
		ID:          string(record.AppendMessageID(nil, m.StoreHost, m.PhyOffset)),
		Born:        time.UnixMilli(m.BornTimestamp),
		BornHost:    m.BornHost.String(),
		Stored:      time.UnixMilli(m.StoreTimestamp),
		Reconsumed:  m.ReconsumeTimes,
		Tag:         properties[record.PropertyTags],
		Keys:        properties[record.PropertyKeys],
		Properties:  properties,
		Compression: compression.Name(m.SysFlag),
		Flag:        m.Flag,
		size:        len(m.Body),
	}
	if !utf8.Valid(m.Properties) {
		shown.PropertiesBase64 = bytes.Clone(m.Properties)
	}
	text, err := compression.Body(m, bodyLimit)
	if err != nil { // some clients mark bodies that they do not compress
		text, shown.Problem, shown.Compression = m.Body, err.Error(), ""
	}
	shown.setBody(text, bodyLimit)
	return shown
}

// Cut keeps only the first bytes of the body.
func (m *Message) Cut(limit int) { m.setBody([]byte(m.Body[:min(len(m.Body), limit+1)]), limit) }

func (m *Message) setBody(text []byte, limit int) {
	if limit > 0 && len(text) > limit {
		end := limit
		for end > max(0, limit-utf8.UTFMax) && !utf8.RuneStart(text[end]) {
			end-- // half a character would make a text binary
		}
		text, m.Truncated = text[:end], true
	}
	m.Body = string(text)
	m.BodyBase64 = nil
	if !utf8.Valid(text) {
		m.BodyBase64 = []byte(m.Body)
	}
}
