package survey

import "fmt"

// RollbackText is a line about the broker group's rollback mark, or "" if it has none. The mark is normal after a
// restore, so it does not count as a problem.
func RollbackText(nodes []Node) string {
	view := View(nodes)
	if view == nil || view.Rollback == nil {
		return ""
	}
	return fmt.Sprintf("rollback: marked at physical offset %d, so consumers that return with later offsets are moved "+
		"back; raftmq cluster end-rollback ends the mark\n", view.Rollback.Position)
}
