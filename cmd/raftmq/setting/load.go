package setting

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Loader fills a configuration from flags, environment and file, in this order: the first that names a value wins.
type Loader[C any] struct {
	Table Table[C]
	// Prefix begins the environment's names, such as RAFTMQ.
	Prefix string
	// FileFlag is the flag that names the configuration file.
	FileFlag string
	// Unneeded are RocketMQ's settings that have no counterpart, with the reason.
	Unneeded map[string]string
	// Essential are RocketMQ's settings that are not translated, and that it would be harmful to ignore: a broker.conf
	// in which one is not false needs a value for one of the settings that are listed for it.
	Essential map[string][]string
	// Complete fills in what is derived from other values. typed reports whether a setting was given a value.
	// An error about one value is a FlagError.
	Complete func(c *C, typed func(name string) bool) error

	flags    map[string]*typedFlag
	unknown  []string // flags that there are not
	given    map[string]given
	refused  map[string]bool // settings whose values are missing or wrong, so that others cannot be compared with them
	file     *typedFlag
	ignored  []Ignored
	adjusted []Adjusted
	unread   bool // the file could not be read: it may have any setting that was not given elsewhere
}

// given is a value as it was typed.
type given struct {
	text   string
	source Source
}

// typedFlag keeps the text of a flag, so that all values are read in one place and all errors are known at once.
type typedFlag struct {
	kind Kind
	text string
	set  bool
}

func (f *typedFlag) Set(text string) error {
	if f.set && f.kind.list {
		text = f.text + "," + text
	}
	f.text, f.set = text, true
	return nil
}
func (f *typedFlag) String() string { return f.text }
func (f *typedFlag) Type() string   { return f.kind.Type }

// Register adds a flag for each setting to cmd, and their help texts.
func (l *Loader[C]) Register(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.SortFlags = false
	l.file = &typedFlag{kind: Kind{Type: "file"}}
	fs.VarPF(l.file, l.FileFlag, "", "YAML file whose keys are the flags' names, or RocketMQ's broker.conf")
	l.flags, l.refused = map[string]*typedFlag{}, map[string]bool{}
	for s := range l.Table.All() {
		value := &typedFlag{kind: s.Kind, text: s.Default}
		l.flags[s.Name] = value
		f := fs.VarPF(value, s.Name, "", s.Help)
		f.Hidden = s.Hidden
		if s.Kind.Type == "" {
			f.NoOptDefVal = "true"
		}
	}
	cmd.SetUsageFunc(l.usage)
	cmd.SetFlagErrorFunc(l.flagError)
}

// flagError notes an unknown flag and parses the line again with it, so that Load reports it with all other errors.
func (l *Loader[C]) flagError(cmd *cobra.Command, err error) error {
	var missing *pflag.NotExistError
	if !errors.As(err, &missing) {
		return BadFlag(cmd, err)
	}
	name, short := missing.GetSpecifiedName(), ""
	if missing.GetSpecifiedShortnames() != "" {
		short = name[:1]
		name = "-" + short
	}
	l.unknown = append(l.unknown, name)
	f := cmd.Flags().VarPF(&typedFlag{}, name, short, "")
	f.NoOptDefVal, f.Hidden = "true", true
	return cmd.Root().Execute()
}

// Args refuses words that belong to no flag, unless they follow an unknown one.
func (l *Loader[C]) Args(cmd *cobra.Command, args []string) error {
	if len(l.unknown) > 0 {
		return nil
	}
	return Args(cobra.NoArgs)(cmd, args)
}

// ArgsBeside checks the arguments of a command that has some. Unknown flags come first: their values are among them.
func (l *Loader[C]) ArgsBeside(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if errs := l.unknownFlags(); len(errs) > 0 {
			return errors.Join(errs...)
		}
		return Args(check)(cmd, args)
	}
}

// Load fills c. Its error names all that is wrong, one line each.
func (l *Loader[C]) Load(c *C) error {
	l.given, l.refused, l.unread = map[string]given{}, map[string]bool{}, false
	l.ignored, l.adjusted = nil, nil
	l.Table.Defaults(c)
	errs := l.unknownFlags()
	errs = append(errs, l.fromFile()...)
	l.fromEnvironment()
	for name, f := range l.flags {
		if f.set {
			l.given[name] = given{f.text, Source{Kind: FromFlag, Key: name}}
		}
	}
	errs = append(errs, l.checkEssential(l.ignored)...)
	for s := range l.Table.All() {
		g, ok := l.given[s.Name]
		if l.unread && !ok {
			l.refused[s.Name] = true
		}
		if !ok || s.Obsolete || g.text == "" && s.Default == "" {
			continue // an empty text is this setting's default
		}
		value, err := s.Kind.readTyped(g.text)
		if err != nil {
			l.refused[s.Name] = true
			errs = append(errs, &Error{g.source, g.text, err})
			continue
		}
		s.set(c, value)
	}
	if err := l.Complete(c, func(name string) bool { _, ok := l.given[name]; return ok }); err != nil {
		errs = append(errs, l.whereTyped(err))
	}
	conflicts := l.Table.conflicts(c, l.refused)
	for s := range l.Table.All() {
		if err := conflicts[s]; err != nil {
			errs = append(errs, l.refuse(s, c, err))
		}
	}
	return errors.Join(errs...)
}

// whereTyped puts the place where a value was typed into an error that names its flag.
func (l *Loader[C]) whereTyped(err error) error {
	var bad *Error
	if errors.As(err, &bad) {
		if g, ok := l.given[bad.Source.Key]; ok {
			bad.Source = g.source
		}
	}
	return err
}

// Refused reports whether the value of one of these settings is missing or wrong after Load.
func (l *Loader[C]) Refused(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return l.refused[name] })
}

// Refuse says what is wrong with a setting's value, and where it was typed.
func (l *Loader[C]) Refuse(name string, c *C, reason string) error {
	return l.refuse(l.Table.byName(name), c, errors.New(reason))
}

func (l *Loader[C]) refuse(s *Setting[C], c *C, err error) error {
	if g, ok := l.given[s.Name]; ok {
		return &Error{g.source, g.text, err}
	}
	return &Error{Source{Kind: FromFlag, Key: s.Name}, s.Value(c), err}
}

func (l *Loader[C]) unknownFlags() (errs []error) {
	for _, name := range l.unknown {
		if strings.HasPrefix(name, "-") {
			errs = append(errs, fmt.Errorf("there is no flag %s", name))
			continue
		}
		advice := cmp.Or(l.instead(name, "--"), "; --help lists the flags")
		errs = append(errs, fmt.Errorf("there is no flag --%s%s", name, advice))
	}
	return errs
}

// instead ends a message about an unknown name, for which the table may have another.
func (l *Loader[C]) instead(name, dashes string) string {
	if reason := l.Unneeded[name]; reason != "" {
		return ", and none is needed: " + reason
	}
	meant := l.Table.meant(name)
	if meant == "" {
		return ""
	}
	l.refused[meant] = true
	if s := l.Table.byName(meant); s.RocketMQ == name || slices.Contains(s.Replaces, name) {
		return fmt.Sprintf(": RocketMQ's %s is %s%s here", name, dashes, meant)
	}
	return didYouMean(dashes + meant)
}

// EnvName is the environment's name of a setting.
func EnvName(prefix, name string) string {
	return prefix + "_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

func (l *Loader[C]) fromEnvironment() {
	for s := range l.Table.All() {
		name := EnvName(l.Prefix, s.Name)
		if text := os.Getenv(name); text != "" {
			l.given[s.Name] = given{text, Source{Kind: FromEnvironment, Key: name}}
		}
	}
}

// File returns the path that the flag or the environment names, or "".
func (l *Loader[C]) File() (path string, where Source) {
	if name := EnvName(l.Prefix, l.FileFlag); l.file.text == "" {
		return os.Getenv(name), Source{Kind: FromEnvironment, Key: name}
	}
	return l.file.text, Source{Kind: FromFlag, Key: l.FileFlag}
}

func (l *Loader[C]) fromFile() []error {
	path, where := l.File()
	if path == "" {
		return nil
	}
	list, err := readFile(path)
	var other *notYAML
	if errors.As(err, &other) {
		return l.fromProperties(path, other.entries)
	} else if err != nil {
		l.unread = true
		return []error{&Error{where, path, err}}
	}
	var errs []error
	seen := map[string]entry{}
	for _, e := range list {
		source := Source{Kind: FromFile, Key: e.key, File: path, Line: e.line}
		first, again := seen[strings.ToLower(e.key)]
		s := l.Table.byName(e.key)
		switch {
		case again:
			errs = append(errs, fmt.Errorf("%s: is in line %d already, as %s", source, first.line, first.key))
		case s == nil && !errors.Is(e.err, errNoKey):
			errs = append(errs, fmt.Errorf("%s: there is no such setting%s", source, l.instead(e.key, "")))
		case errors.Is(e.err, errNoValue): // not refused, since the first release loads such files
			l.ignored = append(l.ignored, Ignored{Source: source, Reason: "it has no value: fill it in or delete it"})
		case e.err != nil:
			errs = append(errs, fmt.Errorf("%s: %w", source, e.err))
			if s != nil {
				l.refused[s.Name] = true
			}
		case e.list && !s.Kind.list:
			errs = append(errs, fmt.Errorf("%s: is a list; allowed: one value", source))
			l.refused[s.Name] = true
		default:
			l.given[s.Name] = given{e.text, source}
		}
		if !again {
			seen[strings.ToLower(e.key)] = e
		}
	}
	return errs
}
