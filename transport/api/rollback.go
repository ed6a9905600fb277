package api

// EndRollback removes a broker group's rollback mark, and the leader's reports of suspected rollbacks.
var EndRollback = declare(Operation[Empty, RollbackEnded]{
	Code:     9025,
	Name:     "END_ROLLBACK",
	ServedBy: Leader,
	For:      Administrators,
	Changes:  true,
})

// RollbackEnded is the response to EndRollback. It says what the broker group had before.
type RollbackEnded struct {
	Marked     bool `json:"marked"`
	Suspicions int  `json:"suspicions"`
}

// RollbackMark says that a broker group has lost the end of its log, so that it checks the offsets of consumers.
type RollbackMark struct {
	// Position is the physical offset from which on the log may differ from what consumers have read before.
	Position int64 `json:"position"`
}
