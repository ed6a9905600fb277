package command

import "context"

// Change is the JSON payload of a command that changes the tables. It knows its kind.
type Change interface{ Kind() Kind }

// Commit applies changes on all nodes, in order and as one Raft entry, and waits for that. A leader change lets all of
// them take effect or none. It returns the first refusal of the tables, which does not undo the other changes.
type Commit func(ctx context.Context, changes ...Change) error
