package setting

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"raftmq/commitlog/quantity"
	"raftmq/commitlog/suggest"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// SizeVar registers a flag that is a number of bytes.
func SizeVar(fs *pflag.FlagSet, p *int64, name string, value int64, usage string) {
	*p = value
	fs.Var((*SizeFlag)(p), name, usage)
}

// SizeFlag is a number of bytes as a flag.
type SizeFlag int64

// Set reads text.
func (v *SizeFlag) Set(text string) error {
	n, err := quantity.ParseSize(text)
	if err == nil {
		*v = SizeFlag(n)
	}
	return err
}

// String writes the size as quantity.ParseSize reads it.
func (v *SizeFlag) String() string { return quantity.FormatSize(int64(*v)) }

// Type names the value in help texts.
func (v *SizeFlag) Type() string { return "size" }

// ListVar registers a flag that is a list of names or addresses; it may be given several times.
func ListVar(fs *pflag.FlagSet, p *[]string, name, usage string) { fs.Var((*listFlag)(p), name, usage) }

type listFlag []string

func (v *listFlag) Set(text string) error {
	*v = append(*v, quantity.SplitList(text)...)
	return nil
}
func (v *listFlag) String() string { return strings.Join(*v, ",") }
func (v *listFlag) Type() string   { return "list" }

// Adopt gives all flags below root this package's spellings and messages, and suggestions for mistyped flags and
// commands.
func Adopt(root *cobra.Command) {
	root.SetFlagErrorFunc(BadFlag)
	adopt(root)
}

func adopt(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		_, known := f.Value.(*typedFlag) // of a Loader, which reads it itself
		if kind := flagKind(f.Value.Type()); kind != nil && !known {
			f.Value = &spelled{f.Value, kind}
		}
	})
	if !cmd.HasSubCommands() {
		if cmd.Args != nil {
			cmd.Args = Args(cmd.Args)
		}
		return
	}
	cmd.Args = knownCommand
	for _, sub := range cmd.Commands() {
		adopt(sub)
	}
}

// Args puts the refusal of one of cobra's checks of arguments into words. Other errors stay as they are.
func Args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		err := check(cmd, args)
		if err == nil || !cobrasCountError.MatchString(err.Error()) {
			return err
		}
		_, wanted, _ := strings.Cut(cmd.Use, " ")
		switch {
		case wanted == "" && cmd.Flags().Lookup("topic") != nil:
			return fmt.Errorf("%s takes no argument, only flags: %q; for a topic, write --topic %s", cmd.CommandPath(),
				args[0], suggest.Word(args[0]))
		case wanted == "":
			return fmt.Errorf("%s takes no argument, only flags: %q; see %[1]s --help", cmd.CommandPath(), args[0])
		case len(args) == 0:
			return fmt.Errorf("%s needs %s; see %[1]s --help", cmd.CommandPath(), wanted)
		}
		return fmt.Errorf("%s takes %s, and got %q; see %[1]s --help", cmd.CommandPath(), wanted,
			strings.Join(args, " "))
	}
}

// cobrasCountError matches the errors of cobra's checks of the number of arguments, which have no type.
// TestCobrasCountErrors provokes each of them.
var cobrasCountError = regexp.MustCompile(`^(accepts|requires) .* arg\(s\), |^unknown command ".*" for `)

// spelled reads every usual spelling of a value and gives the wrapped flag the one that it knows.
type spelled struct {
	pflag.Value
	kind func(text string) (string, error)
}

func (v *spelled) Set(text string) error {
	known, err := v.kind(text)
	if err != nil {
		return err
	}
	err = v.Value.Set(known)
	if err != nil && strings.Contains(v.Type(), "int") {
		return strconv.ErrRange // The spelling is right, but pflag says that an integer out of range is no integer.
	}
	return err
}

// flagKind returns the reader for a type of pflag's, nil if its own will do.
func flagKind(name string) func(text string) (string, error) {
	switch name {
	case "duration":
		return func(text string) (string, error) {
			d, err := quantity.ParseDuration(text)
			return d.String(), err
		}
	case "bool":
		return func(text string) (string, error) {
			b, err := quantity.ParseBool(text)
			return strconv.FormatBool(b), err
		}
	case "int", "int32", "int64", "uint16", "uint32", "uint64":
		return func(text string) (string, error) {
			n, err := quantity.ParseNumber(text)
			return strconv.FormatInt(n, 10), err
		}
	case "float64":
		return func(text string) (string, error) {
			_, err := strconv.ParseFloat(text, 64)
			return text, err
		}
	}
	return nil
}

// allowedBy says what a flag of some type takes.
var allowedBy = map[string]string{
	"duration": "a number " + durationForms,
	"bool":     "true or false",
	"int":      "a whole number", "int32": "a whole number", "int64": "a whole number",
	"uint16": "a whole number from 0 on", "uint32": "a whole number from 0 on", "uint64": "a whole number from 0 on",
	"float64": "a number",
	"size":    "a number " + sizeForms,
}

// BadFlag puts a refusal of the flags' parser into words.
func BadFlag(cmd *cobra.Command, err error) error {
	var missing *pflag.NotExistError
	var invalid *pflag.InvalidValueError
	var empty *pflag.ValueRequiredError
	if words := cmd.Flags().Args(); cmd.HasSubCommands() && len(words) > 0 {
		return knownCommand(cmd, words) // the flags are those of a command that there is not
	}
	switch {
	case errors.As(err, &missing) && missing.GetSpecifiedShortnames() == "":
		return unknownFlag(cmd, missing.GetSpecifiedName())
	case errors.As(err, &missing):
		return fmt.Errorf("there is no flag -%s; see %s --help", missing.GetSpecifiedName()[:1], cmd.CommandPath())
	case errors.As(err, &empty):
		return fmt.Errorf("--%s needs a value; see %s --help", empty.GetFlag().Name, cmd.CommandPath())
	case errors.As(err, &invalid):
		return invalidFlag(invalid)
	}
	return err
}

func unknownFlag(cmd *cobra.Command, name string) error {
	if slices.Contains(strings.Fields(cmd.Use), strings.ToUpper(name)) {
		return fmt.Errorf("there is no flag --%s; give it as an argument: %s", name, cmd.UseLine())
	}
	if meant := Nearest(name, flagNames(cmd)); meant != "" {
		return fmt.Errorf("there is no flag --%s%s", name, didYouMean("--"+meant))
	}
	return fmt.Errorf("there is no flag --%s; see %s --help", name, cmd.CommandPath())
}

// Exclusive refuses more than one of some flags.
func Exclusive(cmd *cobra.Command, flags ...string) error {
	given := slices.DeleteFunc(slices.Clone(flags), func(name string) bool { return !cmd.Flags().Changed(name) })
	if len(given) > 1 {
		return fmt.Errorf("--%s contradicts --%s; give one of them", given[0], given[1])
	}
	return nil
}

func invalidFlag(err *pflag.InvalidValueError) error {
	f := err.GetFlag()
	reason := errors.Unwrap(err)
	if errors.Is(reason, strconv.ErrRange) || errors.Is(reason, strconv.ErrSyntax) {
		reason = nil // strconv's texts are for programmers
	}
	refused := &Refused{Allowed: allowedBy[f.Value.Type()]}
	if reason != nil {
		refused.Reason = reason.Error()
	}
	return &Error{Source{Kind: FromFlag, Key: f.Name}, err.GetValue(), refused}
}

func flagNames(cmd *cobra.Command) []string {
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	return names
}

// knownCommand refuses a word that is no command, with the one that was meant.
func knownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	var names []string
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			names = append(names, sub.Name())
		}
	}
	near := Nearest(args[0], names)
	if near == "" {
		near = commandElsewhere(cmd, args)
	}
	if near != "" {
		return fmt.Errorf("%s has no command %q: did you mean %s?", cmd.CommandPath(), args[0], near)
	}
	if !cmd.HasParent() {
		return fmt.Errorf("%s has no command %q; %[1]s --help lists the commands", cmd.CommandPath(), args[0])
	}
	return fmt.Errorf("%s has no command %q; it has %s", cmd.CommandPath(), args[0], strings.Join(names, ", "))
}

// commandElsewhere returns the commands at other places of the tree that some words may mean, such as "cluster status"
// for "status" and "topic list" for "list topics". Below the root, it returns only a command that is the only match.
func commandElsewhere(cmd *cobra.Command, words []string) string {
	byName := map[string][]*cobra.Command{}
	for left := []*cobra.Command{cmd.Root()}; len(left) > 0; left = left[1:] {
		left = append(left, left[0].Commands()...)
		if left[0].HasParent() && left[0].IsAvailableCommand() {
			byName[left[0].Name()] = append(byName[left[0].Name()], left[0])
		}
	}
	var paths []string
	for _, found := range byName[Nearest(words[0], slices.Sorted(maps.Keys(byName)))] {
		if len(words) > 1 && Nearest(words[1], []string{found.Parent().Name()}) != "" {
			return found.CommandPath()
		}
		paths = append(paths, found.CommandPath())
	}
	const most = 3
	if len(paths) > most || len(paths) > 1 && cmd.HasParent() {
		return ""
	}
	return strings.Join(paths, " or ")
}

const (
	notFromEnv = "not-from-env"
	setFromEnv = "set-from-env"
)

// OnCommandLine reports whether a flag was given, and not by FromEnv.
func OnCommandLine(fs *pflag.FlagSet, name string) bool {
	return fs.Changed(name) && fs.Lookup(name).Annotations[setFromEnv] == nil
}

// NotFromEnv keeps FromEnv from setting some flags: a variable that is meant for other commands must not choose what
// this one changes.
func NotFromEnv(fs *pflag.FlagSet, names ...string) {
	for _, name := range names {
		_ = fs.SetAnnotation(name, notFromEnv, []string{}) // the caller has registered the flag
	}
}

// FromEnv gives each flag that is not on the command line its value from the environment. Its error names all that is
// wrong.
func FromEnv(fs *pflag.FlagSet, prefix string) error {
	var errs []error
	fs.VisitAll(func(f *pflag.Flag) {
		name := EnvName(prefix, f.Name)
		text := os.Getenv(name)
		_, known := f.Value.(*typedFlag)
		if f.Changed || text == "" || f.Name == "help" || known || f.Annotations[notFromEnv] != nil {
			return
		}
		_ = fs.SetAnnotation(f.Name, setFromEnv, []string{}) // The flag exists.
		err := fs.Set(f.Name, text)
		var invalid *pflag.InvalidValueError
		if errors.As(err, &invalid) {
			bad := invalidFlag(invalid).(*Error)
			bad.Source = Source{Kind: FromEnvironment, Key: name}
			err = bad
		}
		errs = append(errs, err)
	})
	return errors.Join(errs...)
}
