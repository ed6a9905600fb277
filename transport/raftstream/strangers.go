package raftstream

import "slices"

// maxStrangers is how many accepted connections may wait for their hello at once. Each takes a file descriptor and
// Raft's read buffer. Eight other nodes that connect at the same moment need a few each.
const maxStrangers = 128

// addStranger notes a connection whose hello has not come yet. Above the limit it closes the oldest one, so that
// silent connections cannot keep nodes out.
func (l *Layer) addStranger(c *conn) {
	c.stranger = true
	l.mu.Lock()
	l.strangers = append(l.strangers, c)
	oldest, over := l.strangers[0], len(l.strangers) > maxStrangers
	l.mu.Unlock()
	if over {
		_ = oldest.Close() // its reader gets the error
	}
}

func (l *Layer) removeStrangerLocked(c *conn) {
	if i := slices.Index(l.strangers, c); i >= 0 {
		l.strangers = slices.Delete(l.strangers, i, i+1)
	}
}
