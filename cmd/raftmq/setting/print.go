package setting

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/quantity"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Effective is a setting's value with its source.
type Effective struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	Source
}

// Effective lists the values of all settings after Load.
func (l *Loader[C]) Effective(c *C) []Effective {
	var list []Effective
	for s := range l.Table.All() {
		if s.Obsolete || s.Hidden {
			continue
		}
		e := Effective{Name: s.Name, Value: s.Value(c), Source: Source{Kind: FromDefault}}
		if g, ok := l.given[s.Name]; ok {
			e.Source = g.source
		} else if value, err := s.Kind.Read(s.Default); err != nil && e.Value != "" || err == nil &&
			s.Kind.Write(value) != e.Value {
			e.Source.Kind = Derived
		}
		list = append(list, e)
	}
	return list
}

// WriteEffective writes a line for each setting.
func WriteEffective(out io.Writer, list []Effective) error {
	w := result.Table(out)
	fmt.Fprintln(w, "SETTING\tVALUE\tSOURCE")
	for _, e := range list {
		where := e.Kind
		switch e.Kind {
		case FromEnvironment:
			where = e.Key
		case FromFile:
			where = fmt.Sprintf("%s line %d", e.File, e.Line)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", e.Name, cmp.Or(e.Value, "-"), where)
	}
	return w.Flush()
}

// usage writes the help texts of a command's flags: its own, then the settings by section.
func (l *Loader[C]) usage(cmd *cobra.Command) error {
	out := cmd.OutOrStderr()
	fmt.Fprintf(out, "Usage:\n  %s\n", cmd.UseLine())
	if cmd.Example != "" {
		fmt.Fprintf(out, "\nExamples:\n%s\n", cmd.Example)
	}
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if l.flags[f.Name] == nil {
			own.AddFlag(f)
		}
	})
	fmt.Fprintf(out, "\nFlags:\n%s", own.FlagUsages())
	for _, section := range l.Table {
		fmt.Fprintf(out, "\n%s:\n", section.Title)
		for _, s := range section.Settings {
			if !s.Hidden {
				s.usage(out)
			}
		}
	}
	return nil
}

func (s *Setting[C]) usage(out io.Writer) {
	fmt.Fprintf(out, "  --%s\n", strings.TrimSpace(s.Name+" "+s.Kind.Type))
	text := s.Help
	if d := s.defaultText(); d != "" {
		text += " (default " + d + ")"
	}
	for _, line := range wrap(text, 90) {
		fmt.Fprintf(out, "        %s\n", line)
	}
}

func (s *Setting[C]) defaultText() string { return cmp.Or(s.DefaultText, s.Default) }

// wrap cuts text into lines of at most width runes.
func wrap(text string, width int) []string {
	var lines []string
	line := ""
	for _, word := range strings.Fields(text) {
		switch {
		case line == "":
			line = word
		case len([]rune(line))+1+len([]rune(word)) <= width:
			line += " " + word
		default:
			lines = append(lines, line)
			line = word
		}
	}
	return append(lines, line)
}

// Page writes the reference page of all settings in Markdown.
func (t Table[C]) Page() string {
	var b strings.Builder
	for _, section := range t {
		fmt.Fprintf(&b, "\n## %s\n", section.Title)
		for _, s := range section.Settings {
			if s.Hidden {
				continue
			}
			fmt.Fprintf(&b, "\n### `%s`\n\n%s\n\n", s.Name, strings.Join(wrap(s.Help+".", 120), "\n"))
			row := func(name, value string) {
				if value != "" {
					fmt.Fprintf(&b, "- %s: %s\n", name, value)
				}
			}
			row("Default", code(s.Default, s.DefaultText))
			row("Allowed", s.Kind.Allowed)
			row("Changes", changes[s.Change])
			if s.RocketMQ != "" {
				row("RocketMQ", "`"+s.RocketMQ+"`"+s.propertyUnit())
			}
		}
	}
	return b.String()
}

// changes lacks AtRestart, which the page states once.
var changes = map[When]string{
	WhileRunning: "with a restart, or on all nodes at once with `raftmq config set`",
	Never:        "never; it is fixed at bootstrap and must be equal on all nodes of a broker group",
}

func code(value, text string) string {
	if text != "" {
		return text
	}
	if value == "" {
		return ""
	}
	return "`" + value + "`"
}

// propertyUnit says what RocketMQ counts a duration in.
func (s *Setting[C]) propertyUnit() string {
	if s.Kind.unit == 0 {
		return ""
	}
	return ", a number in units of " + quantity.FormatDuration(s.Kind.unit)
}
