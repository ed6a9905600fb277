package setting

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Ignored is a line of RocketMQ's broker.conf that has no effect.
type Ignored struct {
	Source Source
	Reason string

	value string // may be a secret, so it is not for logs
}

// Ignored lists such lines of the file that Load has read.
func (l *Loader[C]) Ignored() []Ignored { return l.ignored }

// translated is a line of broker.conf as a setting's name and value.
type translated struct {
	name string
	given
}

// translate sorts the lines of a broker.conf, which may also have this program's own names. Of several values of a
// setting the last one counts, as for RocketMQ.
func (l *Loader[C]) translate(path string, list []entry) (values []translated, ignored []Ignored, errs []error) {
	for _, e := range list {
		source := Source{Kind: FromFile, Key: e.key, File: path, Line: e.line}
		s, err := l.Table.ByRocketMQ(e.key), e.err
		var value any
		switch own := l.Table.byName(e.key); {
		case err != nil:
			errs = append(errs, fmt.Errorf("%s line %d: %w", path, e.line, err))
			continue
		case e.text == "":
			ignored = append(ignored, Ignored{source, "it has no value", ""})
			continue
		case s != nil && s.Property == nil && !s.Obsolete:
			value, err = s.Kind.readProperty(e.text)
		case own != nil && !own.Obsolete:
			s = own
			value, err = s.Kind.readTyped(e.text)
		default:
			ignored = append(ignored, Ignored{source, l.whyIgnored(e.key), e.text})
			continue
		}
		if strings.Contains(e.text, " #") || strings.Contains(e.text, "\t#") {
			err = errors.New("has a comment that would belong to the value: put it on a line of its own")
		}
		if err != nil {
			errs = append(errs, &Error{source, e.text, err})
			continue
		}
		values = slices.DeleteFunc(values, func(v translated) bool { return v.name == s.Name })
		values = append(values, translated{s.Name, given{s.Kind.Write(value), source}})
	}
	return values, ignored, errs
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
	if near := Nearest(key, append(known, l.Table.Names()...)); near != "" {
		return "there is no such setting" + didYouMean(near)
	}
	return "there is no such setting"
}

// fromProperties takes the values of a broker.conf.
func (l *Loader[C]) fromProperties(path string, list []entry) []error {
	values, ignored, errs := l.translate(path, list)
	for _, v := range values {
		l.given[v.name] = v.given
	}
	l.ignored, l.unread = ignored, len(errs) > 0
	return errs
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
			"ignore: set --%s (docs/migration.md)", strings.Join(names, " or --"))})
	}
	return errs
}
