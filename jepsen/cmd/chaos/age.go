package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"raftmq/jepsen/age"
)

// ageFlags are those of the command age.
type ageFlags struct {
	cfg                        age.Config
	binary, dir, svg, markdown string
	keep                       bool
}

func newAge() *cobra.Command {
	var f ageFlags
	cmd := &cobra.Command{
		Use:   "age [flags] [-- SERVER FLAGS]",
		Short: "Let one cluster grow old, and check that its memory, files and metrics level off",
		Long: `age runs one cluster of real processes with small files, short retention, TLS, access control, a backup,
tiered storage and gateways. Topics, lite topics, consumer groups, users and clients come and go under new
names, and every acknowledged message must be accounted for. Leaders change and nodes restart, but one node
and one gateway never restart. Their memory, descriptors and files are sampled, and each series must level off.`,
		Example: `  chaos age --time 90m --svg age.svg --markdown age.md
  chaos age --time 5m`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && cmd.ArgsLenAtDash() != 0 {
				return fmt.Errorf("%q is not a flag; put the flags of the servers after --", args[0])
			}
			if f.cfg.Time < age.LeastTime {
				return fmt.Errorf("--time %v: give at least %v, for the warm-up", f.cfg.Time, age.LeastTime)
			}
			f.cfg.Flags = args
			return f.run(cmd)
		},
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.DurationVar(&f.cfg.Time, "time", 90*time.Minute, "`duration` after which only missing samples are taken")
	fs.StringVar(&f.svg, "svg", "", "`file` for the plots (default beside the run's folder)")
	fs.StringVar(&f.markdown, "markdown", "", "write the tables to this `file` too, in Markdown")
	fs.BoolVar(&f.cfg.PlantLeak, "plant-leak", false,
		"never delete topics, consumer groups and users; the run must then end with NOT VALID")
	fs.StringVar(&f.dir, "dir", os.TempDir(), "`folder` in which the run creates its own folder")
	fs.BoolVar(&f.keep, "keep", false, "keep the folder of a valid run too")
	fs.StringVar(&f.binary, "binary", "", "raftmq `executable` (default: RAFTMQ_BIN, or built from this source)")
	return cmd
}

func (f *ageFlags) run(cmd *cobra.Command) error {
	bin, done, err := binary(cmd.Context(), f.binary)
	if err != nil {
		return err
	}
	defer done()
	if err := os.MkdirAll(f.dir, 0o755); err != nil {
		return err
	}
	f.cfg.Dir, err = os.MkdirTemp(f.dir, "raftmq-age-")
	if err != nil {
		return err
	}
	if f.svg == "" {
		f.svg = f.cfg.Dir + ".svg"
	}
	out := cmd.OutOrStdout()
	f.cfg.Binary, f.cfg.Logf = bin, timed(out)
	f.cfg.Logf("aging a cluster for %v in %s", f.cfg.Time, f.cfg.Dir)
	report, err := age.Run(cmd.Context(), f.cfg)
	if err == nil {
		err = report.Err()
	}
	fmt.Fprintf(out, "\n%s\nThe plots are in %s.\n", report.Markdown(), f.svg)
	err = errors.Join(err, os.WriteFile(f.svg, []byte(report.SVG()), 0o644))
	if f.markdown != "" {
		err = errors.Join(err, os.WriteFile(f.markdown, []byte(report.Markdown()), 0o644))
	}
	if err != nil {
		fmt.Fprintf(out, "The logs, the data and the heap profiles are in %s.\nNOT VALID\n", f.cfg.Dir)
		return err
	}
	fmt.Fprintln(out, "VALID")
	if f.keep {
		return nil
	}
	return os.RemoveAll(f.cfg.Dir)
}
