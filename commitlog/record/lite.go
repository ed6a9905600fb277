package record

import (
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"strings"
)

const (
	// PropertyLiteTopic is the name of a message's lite topic (RocketMQ 5.5's MessageConst).
	PropertyLiteTopic = "__LITE_TOPIC"
	// PropertyLiteLink is RaftMQ's property for a LiteLink. It counts only as the last property of a record.
	PropertyLiteLink = "RAFTMQ_LITE"
	// MaxLiteTopicLen is the longest name of a lite topic.
	MaxLiteTopicLen = 64
	// LiteTopicRule describes ValidLiteTopic to people.
	LiteTopicRule = "1 to 64 of the characters A-Z, a-z, 0-9, _ and -"
)

// ValidLiteTopic reports whether a lite topic may have this name.
func ValidLiteTopic[T string | []byte](name T) bool {
	return len(name) <= MaxLiteTopicLen && LegalName(name) && !strings.ContainsAny(string(name), "%|")
}

// LiteLink gives a record its place in a stream, which is one life of a lite topic.
//
// The property's value has the three numbers as u64 and then a CRC-32C, all in hexadecimal digits. The checksum also
// covers the record's own position, its topic and its lite topic, so the copy of a record has no valid link.
type LiteLink struct {
	Stream, Offset int64
	// Previous is the position of the stream's previous record, or 0 at offset 0.
	Previous int64
}

const (
	liteLinkStart = "\x02" + PropertyLiteLink + "\x01"
	liteLinkBytes = 28
	liteLinkText  = 2 * liteLinkBytes
)

var (
	emptyLiteLink = liteLinkStart + strings.Repeat("0", liteLinkText)
	liteLinkTable = crc32.MakeTable(crc32.Castagnoli)
)

// AppendEmptyLiteLink appends the room for a link to properties that name a lite topic.
func AppendEmptyLiteLink(props []byte) []byte {
	if last := len(props) - 1; last >= 0 && props[last] == PropertySeparator {
		props = props[:last]
	}
	return append(props, emptyLiteLink...)
}

// LinkedLiteTopic returns the lite topic of a record that ends with a link or with the room for a link.
func LinkedLiteTopic(v View) (name []byte, ok bool) {
	props := v.Properties()
	at := len(props) - len(emptyLiteLink)
	if at < 0 || string(props[at:at+len(liteLinkStart)]) != liteLinkStart {
		return nil, false
	}
	name, _ = Property(props[:at], PropertyLiteTopic)
	return name, ValidLiteTopic(name)
}

// PatchLiteLink fills in the link of a record that will be stored at a position. name is its LinkedLiteTopic.
func PatchLiteLink(v View, name []byte, link LiteLink, position int64) {
	var b [liteLinkBytes]byte
	binary.BigEndian.PutUint64(b[0:], uint64(link.Stream))
	binary.BigEndian.PutUint64(b[8:], uint64(link.Offset))
	binary.BigEndian.PutUint64(b[16:], uint64(link.Previous))
	text := liteLinkValue(v)
	hex.Encode(text, b[:24])
	binary.BigEndian.PutUint64(v[offPhyOffset:], uint64(position))
	binary.BigEndian.PutUint32(b[24:], liteLinkSum(v, name))
	hex.Encode(text[48:], b[24:])
}

// LiteLinkOf returns the link and the lite topic of a stored record. ok is false unless the record is part of a stream.
func LiteLinkOf(v View) (link LiteLink, name []byte, ok bool) {
	name, ok = LinkedLiteTopic(v)
	if !ok {
		return link, nil, false
	}
	var b [liteLinkBytes]byte
	_, err := hex.Decode(b[:], liteLinkValue(v))
	if err != nil || binary.BigEndian.Uint32(b[24:]) != liteLinkSum(v, name) {
		return link, nil, false
	}
	link.Stream = int64(binary.BigEndian.Uint64(b[0:]))
	link.Offset = int64(binary.BigEndian.Uint64(b[8:]))
	link.Previous = int64(binary.BigEndian.Uint64(b[16:]))
	return link, name, link.Stream > 0 && link.Offset >= 0 && link.Previous >= 0
}

func liteLinkValue(v View) []byte {
	props := v.Properties()
	return props[len(props)-liteLinkText:]
}

func liteLinkSum(v View, name []byte) uint32 {
	sum := crc32.Update(0, liteLinkTable, liteLinkValue(v)[:48])
	sum = crc32.Update(sum, liteLinkTable, v[offPhyOffset:offPhyOffset+8])
	sum = crc32.Update(sum, liteLinkTable, v.Topic())
	return crc32.Update(sum, liteLinkTable, name)
}
