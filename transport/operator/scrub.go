package operator

import (
	"context"
	"fmt"

	"raftmq/transport/api"
)

// scrub starts a pass over all data of this node now.
func (o *Service) scrub(context.Context, api.Empty) (api.ScrubAnswer, error) {
	if o.cfg.ScrubRate <= 0 {
		return api.ScrubAnswer{}, fmt.Errorf("%w: the scrub of %s is switched off (--scrub-rate 0)", ErrRefused,
			o.cfg.Self.NodeID)
	}
	o.cfg.Store.ScrubNow()
	o.cfg.RaftScrub.Begin()
	low, end := o.cfg.Store.LogRange()
	return api.ScrubAnswer{NodeID: o.cfg.Self.NodeID, Bytes: end - low, Rate: o.cfg.ScrubRate}, nil
}
