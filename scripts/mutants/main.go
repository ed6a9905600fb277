// Command mutants measures how many random bugs the tests catch. Run it in the root of the repository.
//
//	mutants draw SEED COUNT FOLDER [COMMIT]
//	mutants try FOLDER
//
// The command draw writes COUNT patches, each of which plants one bug. With COMMIT, it takes only lines that have
// changed since that commit. The command try runs the tests of the changed package with each patch that has no verdict.
//
// "Plant random bugs" in scripts/README.md describes the whole procedure.
package main

import (
	"errors"
	"fmt"
	"os"
	"strconv"
)

var errUsage = errors.New("usage: mutants draw SEED COUNT FOLDER [COMMIT] | mutants try FOLDER")

// messageCode are the packages that store, deliver, delete or restore messages, or decide which nodes hold them.
var messageCode = []string{
	"flush",
	"commitlog", "commitlog/consumequeue", "commitlog/dispatch", "commitlog/keyindex", "commitlog/liteindex",
	"commitlog/mappedfile", "commitlog/record", "commitlog/store",
	"fsm", "fsm/age", "fsm/arrivals", "fsm/backup", "fsm/command", "fsm/delay", "fsm/destination", "fsm/lite",
	"fsm/lite/recent", "fsm/lite/subscriptions", "fsm/messaging", "fsm/metadata", "fsm/objects", "fsm/objects/bucket",
	"fsm/pop", "fsm/pop/inflight", "fsm/queues", "fsm/raftlog", "fsm/resets", "fsm/retention", "fsm/rollback",
	"fsm/tier", "fsm/timer", "fsm/transaction",
	"membership",
	"transport/broker", "transport/directory", "transport/failover", "transport/gateway", "transport/grpc",
	"transport/prefetch", "transport/tiering",
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case (len(args) == 4 || len(args) == 5) && args[0] == "draw":
		seed, err := strconv.ParseUint(args[1], 10, 64)
		if err != nil {
			return fmt.Errorf("the seed must be a whole number from 0, not %q", args[1])
		}
		count, err := strconv.Atoi(args[2])
		if err != nil || count < 1 {
			return fmt.Errorf("the count must be a whole number from 1, not %q", args[2])
		}
		var since string
		if len(args) == 5 {
			since = args[4]
		}
		return draw(messageCode, since, seed, count, args[3])
	case len(args) == 2 && args[0] == "try":
		return tryAll(args[1], os.Stdout)
	}
	return errUsage
}
