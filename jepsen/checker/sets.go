package checker

import "slices"

// Workloads, as jepsen/workload has them.
const (
	Queue       = "queue"
	Ordered     = "ordered"
	Offsets     = "offsets"
	Batch       = "batch"
	Delay       = "delay"
	Timer       = "timer"
	Transaction = "transaction"
	Retry       = "retry"
	Pop         = "pop"
	States      = "states"
	Dedup       = "dedup"
	GRPC        = "grpc"
	GRPCDedup   = "grpc-dedup"
	Topics      = "topics"
	Sizes       = "sizes"
	Retention   = "retention"
	Membership  = "membership"
	Spread      = "spread"
	Reshare     = "reshare"
	Pipeline    = "pipeline"
	// Storm is the load of package storm.
	Storm = "storm"
)

// OverGRPC reports whether the clients of a workload use gRPC.
func OverGRPC(workload string) bool {
	return workload == GRPC || workload == GRPCDedup || workload == Spread || workload == Reshare
}

// checks are all there are. Their names are what results, histories and tables call them.
func checks() []check {
	return []check{
		{"drained", drained},
		{"acknowledged but lost", lost},
		{"missing on a node", lostOnNode},
		{"read but never sent", neverSent},
		{"refused but stored", refusedButStored},
		{"never acknowledged", neverAcknowledged},
		{"bytes differ", bytesDiffer},
		{"other message at the acknowledged offset", ackedPosition},
		{"out of order", order},
		{"two values at one offset", oneValue},
		{"holes in a queue", holes},
		{"duplicates", duplicates},
		{"stored twice", storedTwice},
		{"delivered again", redelivered},
		{Unaccounted, accountedFor},
		{PullUnanswered, pullUnanswered},
		{"half a batch", halfBatch},
		{"key out of order", keyOrder},
		{"two owners of a queue", twoOwners},
		{"delay not kept", delayKept},
		{"recall not kept", recallKept},
		{"transaction not kept", transactionKept},
		{"retry not kept", retryKept},
		{"pop not kept", popKept},
		{"list of queues changed", wholeList},
		{"healthy group stalled", failsAlone},
		{"shares not changed", reshared},
		{"offsets not linearizable", offsetsLinearizable},
		{"topics not linearizable", topicsLinearizable},
		{"nothing expired", nothingExpired},
		{"expired too early", expiredEarly},
		{"two leaders in a term", twoLeaders},
		{"leader deposed without cause", deposed},
		{"unknown outcomes", unknownOutcomes},
		{"logs differ", logsEqual},
	}
}

type check struct {
	name string
	run  func(*view) Result
}

// checkOf returns the check of a name, nil if there is none.
func checkOf(name string) func(*view) Result {
	for _, c := range checks() {
		if c.name == name {
			return c.run
		}
	}
	return nil
}

// stored is what holds of every message, whatever it was for.
var stored = []string{"drained", "acknowledged but lost", "missing on a node", "read but never sent",
	"refused but stored", "never acknowledged", "bytes differ",
	"two values at one offset", "holes in a queue", "duplicates"}

// ended is what holds of every run.
var ended = []string{"two leaders in a term", "leader deposed without cause", "unknown outcomes", "logs differ"}

// placed is what holds of messages whose acknowledgement names their place.
var placed = []string{"other message at the acknowledged offset", "out of order", "delivered again",
	Unaccounted}

// Checks are the names of the checks that a workload is to stand, nil for one that is not known.
func Checks(workload string) []string {
	switch workload {
	case Queue, Sizes, Membership:
		return slices.Concat(stored, placed, ended)
	case Dedup:
		return append(Checks(Queue), "stored twice")
	case Pipeline:
		return append(Checks(Queue), PullUnanswered)
	case Batch:
		return slices.Concat(stored, placed, []string{"half a batch"}, ended)
	case Retention:
		return slices.Concat(stored, placed, []string{"nothing expired", "expired too early"}, ended)
	case Ordered:
		return slices.Concat(stored, placed, []string{"key out of order", "two owners of a queue"}, ended)
	case Delay:
		return slices.Concat(stored, []string{"delivered again", Unaccounted, "delay not kept"}, ended)
	case Timer:
		return append(Checks(Delay), "recall not kept")
	case Transaction:
		return slices.Concat(stored, []string{"delivered again", Unaccounted, "transaction not kept"},
			ended)
	case Retry:
		return slices.Concat(stored, placed[:2], []string{Unaccounted, "retry not kept"}, ended)
	case Pop:
		return slices.Concat(stored, placed[:2], []string{Unaccounted, "pop not kept"}, ended)
	case States:
		return slices.Concat(stored, placed[:2], []string{Unaccounted}, ended)
	case GRPC:
		return append(Checks(Pop), "delay not kept", "recall not kept")
	case GRPCDedup:
		return append(Checks(GRPC), "stored twice")
	case Spread:
		return slices.Concat([]string{Unaccounted, "list of queues changed", "healthy group stalled"}, ended)
	case Reshare:
		return slices.Concat([]string{Unaccounted, "shares not changed"}, ended)
	case Offsets:
		return slices.Concat([]string{"offsets not linearizable"}, ended)
	case Storm:
		return slices.Concat(stored, placed[:2],
			[]string{Unaccounted, "stored twice", "offsets not linearizable", "two leaders in a term"})
	case Topics:
		return slices.Concat([]string{"topics not linearizable"}, ended)
	}
	return nil
}
