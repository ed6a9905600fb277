package catalog

import (
	"context"
	"fmt"

	"raftmq/fsm/command"
)

// ChangeQuotas checks a whole change of quotas, and then makes it. Deleting a quota that does not exist succeeds.
// An empty change proposes nothing, so a tool can ask with it whether it may change quotas.
func (c Catalog) ChangeQuotas(ctx context.Context, change command.QuotasChange) error {
	if c.Tables.Level() < command.LevelQuotas {
		return fmt.Errorf("quotas need feature level %d: run raftmq cluster upgrade when all nodes have this version",
			command.LevelQuotas)
	} else if len(change.Set)+len(change.Delete) == 0 {
		return nil
	}
	for _, q := range change.Set {
		if err := q.Check(); err != nil {
			return err
		}
		if q.MaxLiteTopics > 0 && c.Tables.Level() < command.LevelLite {
			return fmt.Errorf("max-lite-topics needs feature level %d: run raftmq cluster upgrade when all nodes have "+
				"this version", command.LevelLite)
		}
	}
	return c.commit(ctx, []command.Change{change})
}
