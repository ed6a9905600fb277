// Package storetool has the commands that read the store folder of RocketMQ or RaftMQ, over
// commitlog/inspect.
package storetool

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/inspect"

	"github.com/spf13/cobra"
)

// storeFlags are common to the commands that read a store folder.
type storeFlags struct {
	bar *result.Bar // shows the progress instead of lines, if it is set

	commitLog     []string
	segmentSize   int64
	queueFileSize int64
	indexSlots    int
	delayLevels   []time.Duration
	noIndex       bool
	quiet         bool
	asJSON        bool
}

func (f *storeFlags) register(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.StringSliceVar(&f.commitLog, "commit-log", nil,
		"`folders` of the segments, if they are not in DIR/commitlog (storePathCommitLog)")
	setting.SizeVar(fs, &f.segmentSize, "segment-size", 0,
		"size of a segment, if the files do not show it (mappedFileSizeCommitLog)")
	setting.SizeVar(fs, &f.queueFileSize, "queue-file-size", 0,
		"size of a consume queue file, if the files do not show it (mappedFileSizeConsumeQueue)")
	fs.IntVar(&f.indexSlots, "index-slots", 0, "hash slots of an index file, if the files do not show them "+
		"(maxHashSlotNum)")
	fs.BoolVarP(&f.quiet, "quiet", "q", false, "print no progress or notes to standard error")
	fs.BoolVar(&f.asJSON, "json", false, "print JSON, one object per line")
}

// open opens the folder and says so when a broker is running on it.
func (f *storeFlags) open(cmd *cobra.Command, dir, doing string) (*inspect.Store, error) {
	if f.indexSlots < 0 {
		return nil, setting.FlagError("index-slots", f.indexSlots, "allowed: 0 and more")
	}
	o := inspect.Options{
		CommitLogDirs: f.commitLog,
		SegmentSize:   f.segmentSize,
		QueueFileSize: f.queueFileSize,
		IndexSlots:    f.indexSlots,
		DelayLevels:   f.delayLevels,
		NoIndex:       f.noIndex,
	}
	if !f.quiet {
		p := progress{out: cmd.ErrOrStderr(), doing: doing, begun: time.Now()}
		p.reported = p.begun
		o.Progress = p.report
		if f.bar != nil {
			o.Progress = f.bar.Set
		}
	}
	s, err := inspect.Open(dir, o)
	if err != nil || f.quiet {
		return s, err
	}
	for _, folder := range f.commitLog {
		if _, err := os.Stat(folder); err != nil { // A broker creates such a folder only when it needs it.
			fmt.Fprintf(cmd.ErrOrStderr(), "raftmq: --commit-log %q is skipped: %v\n", folder, setting.FileProblem(err))
		}
	}
	switch {
	case s.InUse.Running && s.InUse.PID > 0:
		fmt.Fprintf(cmd.ErrOrStderr(),
			"raftmq: process %d is running on %s: the files may change while they are read\n", s.InUse.PID, s.Dir)
	case s.InUse.Running:
		fmt.Fprintf(cmd.ErrOrStderr(),
			"raftmq: a broker is running on %s: the files may change while they are read\n", s.Dir)
	case s.InUse.Unknown:
		fmt.Fprintf(cmd.ErrOrStderr(),
			"raftmq: it is unknown whether a broker is running on %s; if one is, the newest data may look damaged\n",
			s.Dir)
	}
	return s, nil
}

// progress tells on standard error how far a long walk is.
type progress struct {
	out             io.Writer
	doing           string
	begun, reported time.Time
}

const progressEvery = 5 * time.Second

func (p *progress) report(done, total int64) {
	now := time.Now()
	if now.Sub(p.reported) < progressEvery || total == 0 {
		return
	}
	p.reported = now
	const mib = 1 << 20
	fmt.Fprintf(p.out, "%s: %d of %d MiB, %d %%, %.0f MiB/s\n", p.doing, done/mib, total/mib, done*100/total,
		float64(done)/mib/now.Sub(p.begun).Seconds())
}

// NewCommand returns "raftmq store".
func NewCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "store",
		Short: "Inspect a store folder of RocketMQ or RaftMQ",
		Long: `Reads a store folder that RocketMQ (4.9, 5.x) or RaftMQ wrote: RocketMQ's storePathRootDir, a node's
--data-dir, or the folder store/ below it. The commands write and lock nothing, so they also work
while a broker is running. They then print a note and skip the data that is being written.

The exit status is 0 on success, 1 if verify found damage, and 2 if the folder could not be read.`,
		Example: `  raftmq store stat /var/lib/raftmq
  raftmq store verify /root/store
  raftmq store dump /root/store --topic TopicTest --limit 10 --body text`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return unreadable(setting.BadFlag(cmd, err)) })
	cmd.AddCommand(newStoreDumpCommand(), newStoreVerifyCommand(), newStoreStatCommand(), newStoreCompareCommand(),
		newStoreExportConfigCommand())
	return cmd
}

// oneFolder is cobra.ExactArgs(1) with a status of 2.
func oneFolder(cmd *cobra.Command, args []string) error {
	return unreadable(setting.Args(cobra.ExactArgs(1))(cmd, args))
}

// Exit statuses of the store commands.
const (
	statusDamaged    = 1
	statusUnreadable = 2
)

// statusError ends the process with a status of its own.
type statusError struct {
	status int
	err    error
}

func (e *statusError) Error() string { return e.err.Error() }

func (e *statusError) Unwrap() error { return e.err }

// ExitStatus is the process's status for an error of a command.
func ExitStatus(err error) int {
	var s *statusError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &s):
		return s.status
	}
	return 1
}

// unreadable is the error of a store command that could not do its work, a wrong flag included, so
// that status 1 always means damage.
func unreadable(err error) error {
	var s *statusError
	if err == nil || errors.As(err, &s) {
		return err
	}
	return &statusError{statusUnreadable, err}
}
