package command

// TierDrop removes rows of tiered segments, and gives up tiered messages. It deletes no object.
type TierDrop struct {
	// Segments has the positions of rows that have no needed block outside the Holes.
	Segments []int64 `json:"segments,omitempty"`
	// Holes has by topic the messages whose loss an operator has accepted. The command is refused unless consumers can
	// still ask for all of them, so that the Losses are counted once.
	Holes  map[string]TopicHoles `json:"holes,omitempty"`
	Losses []Loss                `json:"losses,omitempty"`
	Millis int64                 `json:"millis,omitempty"`
}

// TopicHoles has offsets of a topic that is tiered since a physical offset.
type TopicHoles struct {
	Since  int64               `json:"since"`
	Queues map[int32]Stretches `json:"queues"`
}

// Messages counts the messages in the holes.
func (h TopicHoles) Messages() (count int64) {
	for _, holes := range h.Queues {
		count += holes.Count()
	}
	return count
}
