// Command testreport lets scripts/test say which tests were skipped, which "go test" does only with -v.
//
//	go test -json ./... | testreport record FILE   prints what "go test" would print, and adds the results to FILE
//	testreport skipped FILE                        lists the tests that were skipped and never ran, by reason
//	testreport arguments FILE                      prints the arguments with which "go test" runs those tests
package main

import (
	"errors"
	"fmt"
	"os"
)

var errUsage = errors.New("usage: testreport record|skipped|arguments FILE")

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 {
		return errUsage
	}
	results, err := os.OpenFile(args[1], os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer results.Close()
	if args[0] == "record" {
		return record(os.Stdin, os.Stdout, results)
	}
	skipped, err := neverRan(results)
	if err != nil {
		return err
	}
	switch args[0] {
	case "skipped":
		fmt.Print(byReason(skipped))
	case "arguments":
		fmt.Print(arguments(skipped))
	default:
		return errUsage
	}
	return nil
}
