package result

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// TestFailure: a command that fails keeps its error, and its result if it has one.
func TestFailure(t *testing.T) {
	failure := errors.New("failed")
	for _, tc := range []struct {
		flag           string
		value          any
		stdout, stderr string
	}{{"--json=false", 7, "text", ""}, {"--json", 7, "7\n", "text"}, {"--json", nil, "", "text"}} {
		cmd := Flag(&cobra.Command{SilenceErrors: true, SilenceUsage: true,
			RunE: func(cmd *cobra.Command, _ []string) error {
				fmt.Fprint(cmd.OutOrStdout(), "text")
				Set(cmd.OutOrStdout(), tc.value)
				return failure
			}})
		var stdout, stderr strings.Builder
		cmd.SetOut(&stdout)
		cmd.SetErr(&stderr)
		cmd.SetArgs([]string{tc.flag})
		if err := cmd.Execute(); err != failure || stdout.String() != tc.stdout || stderr.String() != tc.stderr {
			t.Errorf("%+v: %q, %q, %v", tc, &stdout, &stderr, err)
		}
	}
}
