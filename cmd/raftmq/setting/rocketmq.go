package setting

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Ignored is a line of RocketMQ's broker.conf that has no effect.
type Ignored struct {
	Source Source
	Reason string

	value string // may be a secret, so it is not for logs
}

// secretWords are in the keys of RocketMQ and its plugins that hold a password, or in the JSON or URL that they hold.
var secretWords = regexp.MustCompile(
	`(?i)passw|pwd|secret|credential|token|accessKey|privateKey|AuthenticationUser|ExporterHeader|://[^/]*:[^/]*@`)

// withoutSecret returns a value as it may be printed.
func withoutSecret(key, value string) string {
	if secretWords.MatchString(key) || secretWords.MatchString(value) {
		return "(hidden)"
	}
	return value
}

// Ignored lists such lines of the file that Load has read.
func (l *Loader[C]) Ignored() []Ignored { return l.ignored }

// Adjusted is a line of broker.conf whose value RocketMQ accepts and this program does not: it uses the nearest one.
type Adjusted struct {
	Source               Source
	Value, Used, Allowed string
}

// Adjusted lists such lines of the file that Load has read.
func (l *Loader[C]) Adjusted() []Adjusted { return l.adjusted }

// translated is a line of broker.conf as a setting's name and value.
type translated struct {
	name string
	given
}

// translation is what became of the lines of a broker.conf.
type translation struct {
	values   []translated
	ignored  []Ignored
	adjusted []Adjusted
	errs     []error
}

// translate sorts the lines of a broker.conf, which may also have this program's own names. Of several values of a
// setting the last one counts, as for RocketMQ.
func (l *Loader[C]) translate(path string, list []entry) (t translation) {
	for _, e := range list {
		source := Source{Kind: FromFile, Key: e.key, File: path, Line: e.line}
		s, err := l.Table.ByRocketMQ(e.key), e.err
		var value any
		adjusted := false
		switch own := l.Table.byName(e.key); {
		case err != nil && l.namesSetting(e.text):
			t.errs = append(t.errs, fmt.Errorf("%s line %d: %w", path, e.line, err))
			continue
		case err != nil:
			t.ignored = append(t.ignored, Ignored{source, "it is not of the form key=value: is it the rest " +
				"of a comment?", ""})
			continue
		case e.text == "":
			t.ignored = append(t.ignored, Ignored{source, "it has no value", ""})
			continue
		case s != nil && s.Property == nil && !s.Obsolete:
			value, adjusted, err = s.readRocketMQ(e.text)
		case own != nil && !own.Obsolete:
			s = own
			value, err = s.Kind.readTyped(e.text)
		default:
			t.ignored = append(t.ignored, Ignored{source, l.whyIgnored(e.key), withoutSecret(e.key, e.text)})
			continue
		}
		if hasComment(e.text) {
			err = errComment
		}
		if err != nil {
			t.errs = append(t.errs, &Error{source, e.text, err})
			continue
		}
		t.values = slices.DeleteFunc(t.values, func(v translated) bool { return v.name == s.Name })
		t.values = append(t.values, translated{s.Name, given{s.Kind.Write(value), source}})
		if adjusted {
			t.adjusted = append(t.adjusted, Adjusted{source, e.text, s.Kind.Write(value), s.Kind.Allowed})
		}
	}
	t.adjusted = slices.DeleteFunc(t.adjusted, func(a Adjusted) bool {
		return !slices.ContainsFunc(t.values, func(v translated) bool { return v.source == a.Source })
	})
	return t
}

// readRocketMQ reads the value of a line of broker.conf. A number outside the range becomes the nearest one inside,
// unless the setting could not be corrected later.
func (s *Setting[C]) readRocketMQ(text string) (value any, adjusted bool, err error) {
	value, err = s.Kind.readProperty(text)
	if err != nil && s.Kind.nearest != nil && s.Change != Never {
		if near, nearErr := s.Kind.nearest(text); nearErr == nil {
			return near, true, nil
		}
	}
	return value, false, err
}

// namesSetting reports whether a line that is no key=value was meant as one, such as --node-id=n1.
func (l *Loader[C]) namesSetting(line string) bool {
	key, _, ok := strings.Cut(strings.ReplaceAll(line, "＝", "="), "=")
	key = strings.Trim(key, "-\"' \t")
	return ok && (l.Table.byName(key) != nil || l.Table.ByRocketMQ(key) != nil || l.Essential[key] != nil)
}

func (l *Loader[C]) whyIgnored(key string) string {
	if reason := l.Unneeded[key]; reason != "" {
		return reason
	}
	var known []string
	for s := range l.Table.All() {
		switch named := s.RocketMQ == key || s.Name == key || slices.Contains(s.Replaces, key); {
		case named && s.Obsolete:
			return "it is not needed here"
		case named:
			return fmt.Sprintf("the nearest setting is %s, which does not mean the same", s.Name)
		case s.RocketMQ != "":
			known = append(known, s.RocketMQ)
		}
	}
	// RocketMQ's names come first: most differ from this program's in their separators only, and would be as near.
	known = slices.AppendSeq(known, maps.Keys(l.Essential))
	known = slices.DeleteFunc(known, func(name string) bool { return name == key })
	return "there is no such setting" + didYouMean(cmp.Or(Nearest(key, known), Nearest(key, l.Table.Names())))
}

// fromProperties takes the values of a broker.conf.
func (l *Loader[C]) fromProperties(path string, list []entry) []error {
	t := l.translate(path, list)
	for _, v := range t.values {
		l.given[v.name] = v.given
	}
	l.ignored, l.adjusted, l.unread = t.ignored, t.adjusted, len(t.errs) > 0
	return t.errs
}

// checkEssential refuses the ignored lines for which no setting stands in.
func (l *Loader[C]) checkEssential(ignored []Ignored) (errs []error) {
	for _, line := range ignored {
		names := l.Essential[line.Source.Key]
		if len(names) == 0 || line.value == "" || strings.EqualFold(line.value, "false") ||
			slices.ContainsFunc(names, func(name string) bool { return l.given[name].text != "" }) {
			continue
		}
		errs = append(errs, &Error{line.Source, line.value, fmt.Errorf("cannot be taken over, and is not safe to "+
			"ignore: set --%s (docs/getting-started/broker-conf.md)", strings.Join(names, " or --"))})
	}
	return errs
}
