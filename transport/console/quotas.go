package console

import (
	"context"

	"raftmq/transport/api"
)

type listedQuota struct {
	api.QuotaUse
	State string `json:"state"`
}

func (c *Console) quotas(ctx context.Context, r *request) (any, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	quotas, err := c.admin.Quotas().List(ctx)
	list := []listedQuota{}
	for _, q := range quotas {
		list = append(list, listedQuota{q, q.StateText()})
	}
	return map[string][]listedQuota{"quotas": list}, err
}
