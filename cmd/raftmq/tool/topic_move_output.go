package tool

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"raftmq/cmd/raftmq/result"
	"raftmq/transport/adminclient/migration"
)

// byTopics returns a line for each different text of some moves, which begins with the topics that it is about.
func byTopics(moves []*migration.Topic, textsOf func(*migration.Topic) []string) (lines []string) {
	topics := map[string][]string{}
	for _, t := range moves {
		for _, text := range textsOf(t) {
			if topics[text] == nil {
				lines = append(lines, text)
			}
			topics[text] = append(topics[text], t.Name)
		}
	}
	for i, text := range lines {
		lines[i] = someTopics(slices.Compact(topics[text])) + ": " + text
	}
	return lines
}

func someTopics(names []string) string {
	const most = 4
	if len(names) > most {
		return fmt.Sprintf("%s and %d more topics", strings.Join(names[:most-1], ", "), len(names)-most+1)
	}
	return strings.Join(names, ", ")
}

func writeMigrationList(out io.Writer, list *migration.List) error {
	result.Set(out, list)
	w := result.Table(out)
	fmt.Fprintln(w, "TOPIC\tBROKER\tSTATE\tLEFT TO CONSUME")
	for _, s := range list.Shares {
		holds := cmp.Or(strings.Join(s.Holds, "; "), "-")
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", s.Topic, s.Broker, s.State, result.Printable(holds, false))
	}
	for _, b := range list.Brokers {
		if b.CanStop {
			fmt.Fprintf(w, "\n%s can be stopped.\n", b.Name)
		}
		writeSection(w, "\n"+b.Name+" is still needed for", "  ", b.Holds)
	}
	return w.Flush()
}

func writePreviews(out io.Writer, previews []migration.Preview) error {
	result.Set(out, previews)
	var b strings.Builder
	const indent = "    "
	for _, p := range previews {
		fmt.Fprintf(&b, "topic %s\n", result.Printable(p.Topic, false))
		for _, s := range p.Shares {
			holds := s.Holds
			if len(holds) == 0 {
				holds = []string{"nothing waits"}
			}
			writeSection(&b, "  "+s.State+" on "+s.Broker, indent, holds)
		}
		writeSection(&b, "  consumer groups", indent, p.ConsumerGroups)
		writeSection(&b, "  changes", indent, p.Changes)
		writeSection(&b, "  during the move", indent, p.Effects)
		writeSection(&b, "  differences", indent, p.Differences)
	}
	return result.Wrote(fmt.Fprintln(out, b.String()+"This was a dry run: nothing was changed."))
}

// writeSection writes to a buffer, and nothing if there are no lines.
func writeSection(w io.Writer, title, indent string, lines []string) {
	if len(lines) > 0 {
		fmt.Fprintln(w, title+":")
	}
	for _, line := range lines {
		fmt.Fprintln(w, indent+result.Printable(line, false))
	}
}
