package command

// LevelLosses is the level from which on the cluster records which messages were deleted unread.
const LevelLosses Level = 5

// LevelNoOrphanedLosses is the level from which on a deleted consumer group gets no row among the losses.
const LevelNoOrphanedLosses Level = 8

// LevelSparingDeletion is the level of the first release whose forced deletion spares the newest messages and copies
// open transactions. It adds nothing to the stored formats.
const LevelSparingDeletion Level = 8

// LogTrim moves the commit log's minimum to a segment boundary on every node alike: messages below
// it can no longer be read, and each node removes the files later. It is rejected when the offset
// is not a segment boundary, or is in the last segment; one at or below the minimum changes
// nothing.
type LogTrim struct {
	MinOffset int64 `json:"minOffset"` // physical offset, bytes
	// Deletion is ignored below LevelLosses.
	Deletion *Deletion `json:"deletion,omitempty"`
	// Offload is required while tiered storage is on or has messages. It needs LevelTier.
	Offload *Offload `json:"offload,omitempty"`
}

// Deletion says why a trim deletes messages and who has not read them. The leader counts them, because Apply does not
// read the consume queues.
type Deletion struct {
	// The messages from From up to ExpiredTo have expired. The others are deleted because the disk is too full.
	From      int64  `json:"from"`
	ExpiredTo int64  `json:"expiredTo"`
	Millis    int64  `json:"millis"`
	Losses    []Loss `json:"losses,omitempty"`
}

// Loss counts the messages of a topic that were deleted before a group had consumed them. The group is empty for
// messages that waited in the broker: delayed messages, retries and undecided transactions.
type Loss struct {
	Group  string `json:"group,omitempty"`
	Topic  string `json:"topic"`
	ByAge  int64  `json:"byAge,omitempty"`
	ByDisk int64  `json:"byDisk,omitempty"`
}

// Messages is the number of lost messages for both reasons.
func (l Loss) Messages() int64 { return l.ByAge + l.ByDisk }
