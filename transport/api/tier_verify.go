package api

// VerifyTier makes the leader read the next objects of tiered storage.
var VerifyTier = declare(Operation[TierCursor, TierVerified]{
	Code:       9261,
	Name:       "VERIFY_TIER",
	ServedBy:   Leader,
	Idempotent: true,
	For:        Administrators,
})

// AcceptTierLoss gives up the messages of objects that VerifyTier has named. The leader reads these objects again.
var AcceptTierLoss = declare(Operation[TierLoss, TierLossAccepted]{
	Code:     9262,
	Name:     "ACCEPT_TIER_LOSS",
	ServedBy: Leader,
	For:      Administrators,
	Changes:  true,
})

// ResumeSweep says that no other copy of the cluster needs the objects of tiered storage.
var ResumeSweep = declare(Operation[Empty, Empty]{
	Code:       9263,
	Name:       "RESUME_SWEEP",
	ServedBy:   Leader,
	Idempotent: true,
	For:        Administrators,
	Changes:    true,
})

// TierCursor is the position of a tiered segment, and the number of an object in it. The zero value is the beginning.
type TierCursor struct {
	Segment int64 `json:"segment"`
	Object  int   `json:"object"`
}

// TierVerified is the response to VerifyTier.
type TierVerified struct {
	// Next is the next request, unless no segments are left.
	Next         TierCursor `json:"next"`
	Segments     int        `json:"segments"`
	SegmentsLeft int        `json:"segmentsLeft"`
	// Objects, Bytes and Faults are those of this request.
	Objects int         `json:"objects"`
	Bytes   int64       `json:"bytes"`
	Faults  []TierFault `json:"faults,omitempty"`
}

// TierFault is an object of tiered storage that is needed and cannot be read.
type TierFault struct {
	Object  string `json:"object"`
	Problem string `json:"problem"`
	// Lost says that messages are gone unless the object is put back.
	Lost bool `json:"lost"`
}

// TierLoss is the request of AcceptTierLoss.
type TierLoss struct {
	DryRun  bool     `json:"dryRun,omitempty"`
	Objects []string `json:"objects"`
}

// TierLossAccepted counts by topic the messages that are given up.
type TierLossAccepted struct {
	Messages map[string]int64 `json:"messages"`
}
