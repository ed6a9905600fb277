package main

import (
	"github.com/spf13/cobra"

	"raftmq/jepsen"
)

func newTotals() *cobra.Command {
	var markdown bool
	cmd := &cobra.Command{
		Use:   "totals RESULTS…",
		Short: "Summarize the results of matrix runs",
		Long: `totals prints the table of one or more files of results of chaos matrix, also of ones that are under
way. Of several results of a cell the last one counts; runs that failed are listed in any case.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var all []jepsen.CellResult
			for _, path := range args {
				results, _, err := readResults(path)
				if err != nil {
					return err
				}
				all = append(all, results...)
			}
			if markdown {
				return jepsen.WriteResults(cmd.OutOrStdout(), all)
			}
			return jepsen.PrintMatrix(cmd.OutOrStdout(), all)
		},
	}
	cmd.Flags().BoolVar(&markdown, "markdown", false, "write a page in Markdown")
	return cmd
}
