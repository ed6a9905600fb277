package command

// TierSweep replaces the record of the sweep, which deletes objects of tiered storage. It is refused unless it has the
// next Version.
type TierSweep struct {
	Version int64 `json:"version"`
	// The record counts only in this generation and place, and while the permit has these endpoints.
	Generation string `json:"generation"`
	Place      string `json:"place"`
	Endpoints  string `json:"endpoints,omitempty"`
	// ClockMillis adds up the time during which leaders could sweep, by their monotonic clocks. SweptMillis is its
	// value at the last sweep.
	ClockMillis int64 `json:"clockMillis"`
	SweptMillis int64 `json:"sweptMillis"`
	// Ledger lists the objects that the last sweep has found unneeded. It is zero if there were none.
	Ledger SweepLedger `json:"ledger,omitzero"`
}

// SweepLedger gives the name and the bytes of an object.
type SweepLedger struct {
	Name   string `json:"name"`
	Length int64  `json:"length"`
	Sum    uint32 `json:"sum"`
}
