package api

// ListTimers returns the earliest timer messages that wait, as far as the user may read them.
var ListTimers = declare(Operation[TimersRequest, TimerPage]{
	Code:     9090,
	Name:     "LIST_TIMERS",
	ServedBy: Leader,
	For:      Users,
})

// MaxTimers is the most messages of a TimerPage.
const MaxTimers = 1000

// TimersRequest is the body of ListTimers.
type TimersRequest struct {
	// Topic is empty for all topics that the user may read.
	Topic string `json:"topic,omitempty"`
	// Limit is 0 to MaxTimers. With 0 the answer has only the count.
	Limit int `json:"limit"`
	// After is the Next of the page before.
	After TimerPlace `json:"after,omitzero"`
}

// TimerPlace is a place in the order of timer messages.
type TimerPlace struct {
	DueMillis int64 `json:"dueMillis"`
	Offset    int64 `json:"offset"` // in the timer queue
}

// TimerPage is the answer to ListTimers.
type TimerPage struct {
	// Pending counts the messages of all topics. A recalled message counts until its time.
	Pending  int64          `json:"pending"`
	Messages []TimerSummary `json:"messages"`
	// More says that later messages may wait too.
	More bool `json:"more"`
	// Next continues the list. Releases up to 0.3 have only one page, and no BodyCRC.
	Next TimerPlace `json:"next,omitzero"`
}

// TimerSummary describes a timer message that waits.
type TimerSummary struct {
	Topic        string `json:"topic"`
	QueueID      int32  `json:"queue"`
	DueMillis    int64  `json:"dueMillis"`
	ID           string `json:"id"` // the offset message id
	UniqueKey    string `json:"uniqueKey"`
	Keys         string `json:"keys"`
	Tag          string `json:"tag"`
	Size         int    `json:"size"` // of the stored body, in bytes
	BodyCRC      uint32 `json:"bodyCrc"`
	RecallHandle string `json:"recallHandle"`
}
