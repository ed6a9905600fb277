package grpc

import (
	"bytes"
	"compress/gzip"
	"time"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/proto"
)

// maxSmallAnswer is the most that some SDKs take in one part of an answer. They fail the whole call at a larger one,
// and their applications cannot change that.
const maxSmallAnswer = 4 << 20

// smallAnswers has these SDKs by their header x-mq-language, and says whether they decompress a body.
var smallAnswers = map[string]struct{ gzip bool }{
	"HTTP":    {true}, // Node.js
	"NODE_JS": {true},
	"DOTNET":  {true},
	"RUST":    {false},
}

// fit makes a part of an answer small enough for a client, by compressing the body of its message. It reports whether
// the client can take the part.
func (s *session) fit(part proto.Message, m *pb.Message) bool {
	sdk, limited := smallAnswers[s.sdk]
	switch {
	case !limited:
		return true
	case m.SystemProperties.BodyEncoding != pb.Encoding_IDENTITY: // it is zlib, and far too large once decompressed
		return false
	case proto.Size(part) <= maxSmallAnswer:
		return true
	case !sdk.gzip:
		return false
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write(m.Body) // a buffer takes everything
	_ = w.Close()
	setBody(m, packed.Bytes(), pb.Encoding_GZIP)
	return proto.Size(part) <= maxSmallAnswer
}

// fitCommand leaves out the body of a transaction's message if the client could not take it. The checker still has the
// message's id, keys and properties.
func (s *session) fitCommand(command *pb.TelemetryCommand) {
	if m := command.GetRecoverOrphanedTransactionCommand().GetMessage(); m != nil && !s.fit(command, m) {
		setBody(m, nil, pb.Encoding_IDENTITY)
	}
}

// tooLarge reports a message that the caller cannot take, and returns the reason for the caller.
func (c *call) tooLarge(t *take, m *pb.Message) error {
	id := m.SystemProperties.MessageId
	if ok, suppressed := c.server.logs.tooLarge.Allow(time.Now()); ok {
		c.server.logger.Warn("a message is too large for the SDK of its consumer, and is redelivered after its "+
			"invisible time", "topic", t.Topic, "group", t.Group, "message-id", id, "client", c.session.clientID,
			"suppressed", suppressed)
	}
	return fail(pb.Code_MESSAGE_BODY_TOO_LARGE, "message %s does not fit the %d MiB that this SDK can receive: "+
		"consume it with the SDK for Java, Go or Python", shown(id), maxSmallAnswer>>20)
}
