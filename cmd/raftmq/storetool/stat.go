package storetool

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/inspect"
	"raftmq/transport/api"

	"github.com/spf13/cobra"
)

func newStoreStatCommand() *cobra.Command {
	var flags storeFlags
	var quick bool
	cmd := &cobra.Command{
		Use:   "stat DIR",
		Short: "Count what is in a store",
		Long: `Prints sizes, ranges, times and the number of records in each topic and queue. This reads the whole
log; --quick reads only file names, sizes and the ends of queues.`,
		Example: "  raftmq store stat /var/lib/raftmq",
		Args:    oneFolder,
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := flags.open(cmd, args[0], "stat")
			if err != nil {
				return unreadable(err)
			}
			st, err := s.Stat(quick)
			if err != nil {
				return unreadable(err)
			}
			if flags.asJSON {
				return unreadable(json.NewEncoder(cmd.OutOrStdout()).Encode(st))
			}
			return unreadable(writeStat(cmd.OutOrStdout(), st))
		},
	}
	flags.register(cmd)
	cmd.Flags().BoolVar(&quick, "quick", false, "do not read the log")
	return cmd
}

func writeStat(out io.Writer, st *inspect.Stat) error {
	w := result.Table(out)
	writeFacts(w, st)
	fmt.Fprintln(w)
	fmt.Fprintln(w, "PART\tFILES\tSIZE\tON DISK")
	for _, p := range st.Parts {
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\n", p.Name, p.Files, byteSize(p.Bytes), byteSize(p.Disk))
	}
	fmt.Fprintln(w)
	writeQueues(w, st)
	return w.Flush()
}

// writeFacts prints the store's single values, one per line.
func writeFacts(w io.Writer, st *inspect.Stat) {
	line := func(name, format string, args ...any) {
		fmt.Fprintf(w, "%s\t%s\n", name, fmt.Sprintf(format, args...))
	}
	line("folder", "%s", st.Dir)
	line("format", "%s", st.Format)
	switch {
	case st.InUse.Running:
		line("in use", "by process %d", st.InUse.PID)
	case st.Abort:
		line("in use", "no, and the last stop was not clean")
	default:
		line("in use", "no")
	}
	log := &st.Log
	line("segments", "%d of %s, offsets %d to %d", log.Segments, byteSize(st.SegmentSize), log.Min, log.End)
	if log.Counted {
		line("records", "%d of %s, bodies %s; %d fillers of %s", log.Records, byteSize(log.RecordBytes),
			byteSize(log.BodyBytes), log.Fillers, byteSize(log.FillerBytes))
		if log.Records > 0 {
			line("stored", "%s to %s", storeTime(log.FirstTime), storeTime(log.LastTime))
		}
		if log.Damaged > 0 {
			line("damaged", "%d places in the log; see \"store verify\"", log.Damaged)
		}
	}
	line("queue files", "of %s", byteSize(st.QueueFileSize))
	if x := st.Index; x != nil {
		line("key index", "%d files, %d entries of %d in a file, %d slots", x.Files, x.Entries, max(x.MaxEntries-1, 0),
			x.Slots)
	}
	if c := st.Checkpoint; c != nil {
		line("checkpoint", "log %s, queues %s, index %s", storeTime(c.PhysicMsgTimestamp),
			storeTime(c.LogicsMsgTimestamp), storeTime(c.IndexMsgTimestamp))
	}
	if j := st.Journal; j != nil {
		line("journal", "%d records, raft index %d to %d, up to offset %d", j.Records, j.FirstIndex, j.LastIndex, j.End)
	}
	if p := st.Recovery; p != nil {
		line("durable", "log up to %d (raft index %d of term %d)", p.LogEnd, p.RaftIndex, p.RaftTerm)
	}
}

// writeQueues prints the table of queues.
func writeQueues(w io.Writer, st *inspect.Stat) {
	fmt.Fprintln(w, "TOPIC\tQUEUE\tRECORDS\tSIZE\tIN LOG\tUNITS\tFIRST STORED\tLAST STORED")
	for _, t := range st.Topics {
		for _, q := range t.Queues {
			records, size, inLog, first, last := "-", "-", "-", "-", "-"
			if st.Log.Counted {
				records = fmt.Sprint(q.Records)
				size = byteSize(q.Bytes)
				inLog = fmt.Sprintf("%d-%d", q.LogMin, q.LogMax)
			}
			if q.Records > 0 {
				first, last = storeTime(q.FirstTime), storeTime(q.LastTime)
			}
			fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%d-%d\t%s\t%s\n", t.Topic, q.ID, records, size, inLog, q.Min, q.Max,
				first, last)
		}
	}
}

// byteSize is FormatBytes for tables in which most sizes are whole numbers.
func byteSize(n int64) string { return strings.Replace(api.FormatBytes(n), ".0 ", " ", 1) }
