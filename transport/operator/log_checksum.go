package operator

// retainedLog is what checksumRetained needs of store.Store.
type retainedLog interface {
	LogRange() (low, end int64)
	Checksum(from, to int64) (uint32, error)
}

// checksumRetained returns the checksum of the log up to a physical offset, and where the checked bytes begin. It
// begins again at the new minimum if retention deletes a segment while it reads.
func checksumRetained(log retainedLog, from, to int64) (int64, uint32, error) {
	for {
		sum, err := log.Checksum(from, to)
		low, _ := log.LogRange()
		if err == nil || low <= from {
			return from, sum, err
		}
		from = low
	}
}
