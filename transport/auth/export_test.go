package auth

// CountedUsers returns for how many users the node counts what they hold.
func (a *Access) CountedUsers() (count int) {
	for range a.usages.Range {
		count++
	}
	return count
}

// ProvenUsers returns how many users the session remembers.
func (s *Session) ProvenUsers() int { return len(s.proven) }
