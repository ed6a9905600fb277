package record

import (
	"crypto/sha256"
	"encoding/hex"
)

// PropertySender is RaftMQ's property for the SenderMark of a gRPC producer, whose address says nothing: its calls may
// come over any connection. Only half messages and messages of a topic with a dedup window have it.
const PropertySender = "__SENDER"

// SenderMark stands for a client id in stored messages.
func SenderMark(clientID string) string {
	sum := sha256.Sum256([]byte(clientID))
	return hex.EncodeToString(sum[:8])
}
