package console

import (
	"context"

	"raftmq/transport/api"
)

var quotaRoutes = []route{
	view("/v1/quotas", "listQuotas", overview, (*Console).quotas, "List quotas with their use"),
}

type listedQuota struct {
	api.QuotaUse
	State string `json:"state"`
}

type quotaList struct {
	Quotas []listedQuota `json:"quotas"`
}

func (c *Console) quotas(ctx context.Context, _ *request, _ none) (quotaList, error) {
	quotas, err := c.admin.Quotas().List(ctx)
	list := []listedQuota{}
	for _, q := range quotas {
		list = append(list, listedQuota{q, q.StateText()})
	}
	return quotaList{list}, err
}
