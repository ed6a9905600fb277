package importer

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Kinds of loss. Each stops an import unless --ignore names it.
const (
	lossTimers        = "timer-messages"
	lossPop           = "pop"
	lossDelayLevels   = "delay-levels"
	lossRocksDB       = "rocksdb"
	lossUnknownTopics = "unknown-topics"
	lossQueueEnds     = "queue-ends"
	lossDLedger       = "dledger-log"
	lossTopicTypes    = "topic-types"
)

var losses = []string{lossTimers, lossPop, lossDelayLevels, lossRocksDB, lossUnknownTopics, lossQueueEnds, lossDLedger,
	lossTopicTypes}

// note names something of the source that is not taken over as it is.
type note struct {
	Kind  string   `json:"kind"`
	Text  string   `json:"text"`
	Items []string `json:"items,omitempty"`
}

// shownItems is how many items of a note are printed. The JSON result has all.
const shownItems = 20

func (n note) String() string {
	text := n.Text
	for _, item := range n.Items[:min(len(n.Items), shownItems)] {
		text += "\n    " + item
	}
	if more := len(n.Items) - shownItems; more > 0 {
		text += fmt.Sprintf("\n    and %d more, which --json lists", more)
	}
	return text
}

// report collects what the checks find, so that one run names all of it.
type report struct {
	ignore    []string
	notes     []note
	obstacles []note
}

// say adds a note.
func (r *report) say(kind, text string) { r.notes = append(r.notes, note{Kind: kind, Text: text}) }

// list adds a note if there are items.
func (r *report) list(kind, text string, items []string) {
	if len(items) > 0 {
		r.notes = append(r.notes, note{kind, text + ":", slices.Sorted(slices.Values(items))})
	}
}

// lose stops the import if there are items, or adds a note if the user accepts this kind of loss.
func (r *report) lose(kind, text, advice string, items []string) {
	if slices.Contains(r.ignore, kind) {
		r.list(kind, text, items)
	} else if len(items) > 0 {
		text = fmt.Sprintf("%s. %s. To import anyway, add --ignore %s:", text, advice, kind)
		r.obstacles = append(r.obstacles, note{kind, text, slices.Sorted(slices.Values(items))})
	}
}

// err names all obstacles.
func (r *report) err() error {
	if len(r.obstacles) == 0 {
		return nil
	}
	var text strings.Builder
	for _, o := range r.obstacles {
		fmt.Fprintln(&text, o)
	}
	return errors.New(text.String() + "nothing was written")
}

func (r *report) print(out io.Writer) {
	for _, n := range r.notes {
		fmt.Fprintln(out, "note:", n)
	}
}
