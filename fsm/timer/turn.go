package timer

// turn is a mutex whose holder may wait for time to pass. Simulated time (testing/synctest) stands still while a
// goroutine waits for a sync.Mutex, and goes on while it waits for a channel.
type turn chan struct{}

func (t turn) Lock()   { t <- struct{}{} }
func (t turn) Unlock() { <-t }

func (t turn) TryLock() bool {
	select {
	case t <- struct{}{}:
		return true
	default:
		return false
	}
}
