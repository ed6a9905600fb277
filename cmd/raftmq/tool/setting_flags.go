package tool

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"raftmq/fsm/settings"

	"github.com/spf13/cobra"
)

// settingFlags are the flags of a table of settings.
type settingFlags[T any] struct {
	table settings.Table[T]
	// given has the values as they were typed, and parsed has them on top of the defaults.
	given  settings.Values
	parsed T
}

// addSettingFlags gives a command one flag for each setting.
func addSettingFlags[T any](cmd *cobra.Command, table settings.Table[T], defaults T) *settingFlags[T] {
	flags := &settingFlags[T]{table: table, given: settings.Values{}, parsed: defaults}
	for _, s := range table {
		flag := cmd.Flags().VarPF(settingFlag[T]{flags, s}, s.Key, "", usageOf(s, &defaults))
		if s.Type == settings.Switch {
			flag.NoOptDefVal = "true"
		}
		_ = cmd.RegisterFlagCompletionFunc(s.Key, cobra.FixedCompletions(s.Choices, cobra.ShellCompDirectiveNoFileComp))
	}
	return flags
}

func usageOf[T any](s *settings.Setting[T], defaults *T) string {
	usage := strings.ReplaceAll(s.Help, ". ", ".\n") + "\nAllowed: " + s.Allowed
	if value := s.Get(defaults); value != "" && value != "default" {
		usage += " (default " + value + ", or unchanged)"
	}
	return usage
}

// check refuses flags that exclude each other.
func (f *settingFlags[T]) check() error {
	if first, second := f.table.Contradiction(f.given); first != nil {
		return fmt.Errorf("--%s contradicts --%s; give one of them", first.Key, second.Key)
	}
	return nil
}

// blame adds the flag and its value to the refusal of a setting.
func (f *settingFlags[T]) blame(err error) error {
	if s := f.table.Blamed(settings.KeyOf(err), f.given); s != nil {
		return fmt.Errorf("--%s %q: %w", s.Key, f.given[s.Key], err)
	}
	return err
}

// text lists the given settings, each after a comma, except those that the command prints in its own words.
func (f *settingFlags[T]) text(except ...string) (text string) {
	for _, s := range f.table {
		if f.given.Has(s.Key) && !slices.Contains(except, s.Key) {
			text += ", " + strings.ToLower(s.Label) + " " + cmp.Or(s.Get(&f.parsed), f.given[s.Key])
		}
	}
	return text
}

// settingFlag is the pflag.Value of one setting.
type settingFlag[T any] struct {
	flags   *settingFlags[T]
	setting *settings.Setting[T]
}

func (f settingFlag[T]) Set(text string) error {
	if text == "" && f.setting.Key == settings.MessageType { // Scripts pass an empty variable for "unchanged".
		return nil
	}
	if err := f.setting.Set(&f.flags.parsed, text); err != nil {
		return err
	}
	if earlier := f.String(); earlier != "" && f.setting.Type == settings.ByTopic {
		text = earlier + "," + text
	}
	f.flags.given[f.setting.Key] = text
	return nil
}

func (f settingFlag[T]) String() string { return f.flags.given[f.setting.Key] }

// Type names the value in the help. Only "bool" is one of pflag's names, whose values setting.Adopt reads first.
func (f settingFlag[T]) Type() string {
	switch s := f.setting; {
	case len(s.Choices) > 0:
		return "choice"
	case s.Type == settings.Switch:
		return "bool"
	case s.Type == settings.Duration:
		return "time"
	case s.Type == settings.ByTopic:
		return "list"
	}
	return string(f.setting.Type)
}
