package directory

import (
	"context"
	"sync"
	"time"

	"raftmq/fsm/quota"
	"raftmq/transport/remoting"
)

const (
	// HearQuotasEvery is how often HearQuotas must be called.
	HearQuotasEvery = 500 * time.Millisecond
	// reportTime is how long a silent broker group may hold up the next reports of the others.
	reportTime = time.Second
)

// quotaReport answers remoting.RequestQuotaReport.
func (e *Exchange) quotaReport(context.Context, struct{}) (quota.Report, error) {
	return e.cfg.Quotas.Report(), nil
}

// HearQuotas asks the other broker groups what they use of the quotas, if there are any. Followers ask too, so that a
// new leader has the figures of a broker group that is down.
func (e *Exchange) HearQuotas(ctx context.Context) {
	if len(e.cfg.Tables.Quotas().All) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, reportTime)
	defer cancel()
	var asking sync.WaitGroup
	for _, name := range e.others() {
		asking.Go(func() {
			var report quota.Report
			if err := ask(ctx, e, name, remoting.RequestQuotaReport, struct{}{}, &report); err != nil {
				report = nil
			}
			e.cfg.Quotas.Hear(name, report)
		})
	}
	asking.Wait()
}
