package adminclient

import (
	"fmt"

	"raftmq/transport/api"
)

// checkSort refuses the page of a leader that has ignored the order of a request.
func checkSort(req api.ListRequest, broker, sortedBy string) error {
	if req.Sort == sortedBy {
		return nil
	}
	return fmt.Errorf("%w: the leader of %s cannot sort lists; upgrade it", ErrOldNode, broker)
}

// largest orders the entries that several broker groups have sent for a request with Sort.
func largest[T any](all []T, more bool, req api.ListRequest, figure func(*T) float64) ([]T, bool) {
	first, cut := api.Largest(all, figure, req.PageSize())
	return first, more || cut
}
