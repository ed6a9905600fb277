package setting

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"raftmq/cmd/raftmq/result"

	"github.com/spf13/cobra"
)

// NewConfigCommand returns "config convert", which translates RocketMQ's broker.conf by the table.
func (l *Loader[C]) NewConfigCommand() *cobra.Command {
	config := &cobra.Command{Use: "config", Short: "Show and change a cluster's settings, or convert a broker.conf"}
	config.AddCommand(result.Flag(&cobra.Command{
		Use:   "convert FILE",
		Short: "Write a configuration file for the server from RocketMQ's broker.conf",
		Long: `Reads a broker's configuration file (lines of the form key=value) and prints one for the server.
Settings that have another name or unit here are translated. The others stay as comments, with the reason.`,
		Example: "  raftmq config convert conf/broker.conf > raftmq.yaml\n  raftmq server --config raftmq.yaml --check",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			b, err := os.ReadFile(args[0])
			if err != nil {
				return err
			}
			return l.convert(args[0], properties(b), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}))
	return config
}

// convert prints nothing when a value cannot be read: an incomplete file could be taken for a whole one.
func (l *Loader[C]) convert(path string, list []entry, out, warnings io.Writer) error {
	if list == nil {
		return notBrokerConf(path)
	}
	t := l.translate(path, list)
	if len(t.errs) > 0 {
		return errors.Join(t.errs...)
	}
	for _, unsafe := range l.checkEssential(t.ignored) {
		fmt.Fprintln(warnings, "warning:", unsafe)
	}
	var b strings.Builder
	settings, left, adjusted := result.Fields{}, []result.Fields{}, []result.Fields{}
	for _, v := range t.values {
		settings[v.name] = v.text
		fmt.Fprintf(&b, "%s: %s\n", v.name, yamlText(v.text))
	}
	if len(t.adjusted) > 0 {
		b.WriteString("\n# Converted with another value:\n")
	}
	for _, a := range t.adjusted {
		adjusted = append(adjusted, result.Fields{"key": a.Source.Key, "value": a.Value, "used": a.Used})
		fmt.Fprintf(warnings, "warning: %s %q: is taken as %s; allowed: %s\n", a.Source, a.Value, a.Used, a.Allowed)
		fmt.Fprintf(&b, "# %s=%s  (taken as %s; allowed: %s)\n", a.Source.Key, a.Value, a.Used, a.Allowed)
	}
	if len(t.ignored) > 0 {
		b.WriteString("\n# Not converted:\n")
	}
	for _, line := range t.ignored {
		left = append(left, result.Fields{"key": line.Source.Key, "value": line.value, "reason": line.Reason})
		if line.Source.Key == "" {
			fmt.Fprintf(&b, "# line %d  (%s)\n", line.Source.Line, line.Reason)
			continue
		}
		fmt.Fprintf(&b, "# %s=%s  (%s)\n", line.Source.Key, commentText(line.value), line.Reason)
	}
	result.Set(out, result.Fields{"settings": settings, "notConverted": left, "adjusted": adjusted})
	_, err := io.WriteString(out, b.String())
	return err
}

// commentText is text on one line that YAML accepts in a comment: bytes of other encodings, such as GBK, become '?'.
func commentText(text string) string {
	return strings.Map(func(r rune) rune {
		if r == utf8.RuneError || !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, strings.Join(strings.Fields(text), " "))
}

// yamlText quotes what YAML would read as anything but this text.
func yamlText(text string) string {
	if text != "" && strings.Trim(text, " ") == text && !strings.ContainsAny(text, ":#{}[],&*!|>'\"%@`\\\n\t") &&
		!strings.HasPrefix(text, "-") && !strings.HasPrefix(text, "?") {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", "''") + "'"
}
