package remoting

import (
	"fmt"
	"strconv"
)

// Problem describes in one sentence the damage of a node's log, and what to do; "" when there is
// none.
func (r *RepairStatus) Problem() string {
	if r == nil || len(r.Damaged) == 0 {
		return ""
	}
	d := r.Damaged[0]
	text := fmt.Sprintf("log bytes %d to %d are damaged (%s, offset %d)", d.From, d.To, d.File, d.Pos)
	if more := len(r.Damaged) - 1; more > 0 {
		text += fmt.Sprintf(", and %d other ranges", more)
	}
	if d.Tried == "" {
		return text + ": they are being fetched from another node, everything else is served"
	}
	return text + ", and no other node could help (" + d.Tried +
		"): start the other nodes, or restore a node that has an intact copy; everything else is served"
}

// FormatBytes formats a size with a rounded number and its unit.
func FormatBytes(n int64) string {
	for _, u := range []struct {
		name  string
		bytes int64
	}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}} {
		if n >= u.bytes {
			return strconv.FormatFloat(float64(n)/float64(u.bytes), 'f', 1, 64) + " " + u.name
		}
	}
	return strconv.FormatInt(n, 10) + " B"
}
