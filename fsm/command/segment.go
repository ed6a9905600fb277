package command

// SegmentSum is the payload of KindSegmentSum: the checksum of a sealed segment of the commit log,
// on which a majority of the replicas agrees. It is part of snapshots, so that each node can check
// its own segments.
type SegmentSum struct {
	From int64 `json:"from"` // physical offset; a multiple of the segment size
	// Sum is the CRC-32C (Castagnoli) of all bytes of the segment.
	Sum uint32 `json:"sum"`
}

// LevelSegmentClose is the level from which on retention closes a segment that fills too slowly.
const LevelSegmentClose Level = 7

// LevelStagedZeros is the level from which on a node that catches up stages only the length of a segment's zeros.
const LevelStagedZeros Level = 8

// SegmentClose ends the last segment of the commit log and begins the next segment, so that a LogTrim can follow. It
// changes nothing if the log has left that segment.
type SegmentClose struct {
	From int64 `json:"from"` // the physical offset at which the segment begins
}
