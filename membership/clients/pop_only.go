package clients

import "slices"

// PopOnly is a Conn whose consumer pops whatever the mode of its group is, as consumers over gRPC do.
type PopOnly interface{ OnlyPops() }

// HasPopOnly reports whether a group has a member that never pulls.
func (r *Registry) HasPopOnly(group string) bool {
	info, _ := r.Consumer(group)
	return slices.ContainsFunc(info.Members, func(c Client) bool {
		_, ok := c.Conn.(PopOnly)
		return ok
	})
}
