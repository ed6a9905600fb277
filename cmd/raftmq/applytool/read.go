package applytool

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/fsm/settings"

	"go.yaml.in/yaml/v3"
)

const (
	// mostProblems is how many problems an error lists.
	mostProblems = 50
	// mostVisits and mostMerges bound the work that aliases can cause.
	mostVisits = 5_000_000
	mostMerges = 16
)

// entry is a topic, group, quota or permission, and where the file has it.
type entry[T any] struct {
	value T
	line  int
	lines map[string]int // by key
}

// section is nil if the file does not have it. Then it says nothing about what the cluster has of that kind.
type section[T any] []entry[T]

// file is what a file asks for, and what is wrong with it.
type file struct {
	path        string
	topics      section[topic]
	groups      section[group]
	quotas      section[quota]
	permissions section[permission]

	problems []problem
	visits   int
}

// problem has line 0 if it is about something that the file does not have.
type problem struct {
	line int
	text string
}

func (f *file) wrong(line int, format string, args ...any) {
	f.problems = append(f.problems, problem{line, fmt.Sprintf(format, args...)})
}

// err lists the problems in the order of their lines.
func (f *file) err() error {
	slices.SortStableFunc(f.problems, func(a, b problem) int { return cmp.Compare(a.line, b.line) })
	var errs []error
	for _, p := range f.problems[:min(len(f.problems), mostProblems)] {
		place := f.path + textIf(p.line > 0, ":"+strconv.Itoa(p.line))
		errs = append(errs, errors.New(result.Printable(place+": "+p.text, false)))
	}
	if more := len(f.problems) - mostProblems; more > 0 {
		errs = append(errs, fmt.Errorf("%s: and %d more", f.path, more))
	}
	return errors.Join(errs...)
}

// parse reads a file, and checks all that can be checked without a cluster.
func parse(path string, text []byte) (*file, error) {
	f := &file{path: path}
	if utf8.Valid(text) { // A no-break space, as browsers write it, is no blank for YAML, and no value has one.
		text = bytes.ReplaceAll(text, []byte("\u00a0"), []byte(" "))
	}
	seen, found := map[string]int{}, false
	for decoder := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc yaml.Node
		if err := decoder.Decode(&doc); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			f.syntax(err, text)
			break
		}
		for _, p := range f.pairs(doc.Content[0], "the file") {
			found = true
			if f.first(seen, p.key, p.line, "section "+p.key) {
				f.readSection(p)
			}
		}
	}
	if !found && len(f.problems) == 0 {
		f.wrong(1, "the file is empty; allowed are the sections topics, groups, quotas and permissions")
	}
	return f, f.err()
}

// syntax notes an error of the library.
func (f *file) syntax(err error, text []byte) {
	line, reason, hint := setting.YAMLSyntax(err)
	if lines := bytes.Split(text, []byte("\n")); line > 1 && line <= len(lines) {
		reason += fmt.Sprintf(" near %.80q", bytes.TrimSpace(lines[line-1]))
	}
	f.wrong(line, "this is not YAML: %s%s", reason, hint)
}

// first reports whether a name is new, and notes a problem otherwise.
func (f *file) first(seen map[string]int, name string, line int, what string) bool {
	if earlier, ok := seen[name]; ok {
		f.wrong(line, "%s is given twice, first in line %d", what, earlier)
		return false
	}
	seen[name] = line
	return true
}

func (f *file) unknown(p pair, where string, allowed []string) {
	hint := ""
	if near := setting.Nearest(p.key, allowed); near != "" {
		hint = " did you mean " + near + "?"
	}
	f.wrong(p.line, "%s has the unknown key %.80q;%s allowed: %s", where, p.key, hint, strings.Join(allowed, ", "))
}

func (f *file) readSection(p pair) {
	known := []string{topics.section, groups.section, quotas.section, permissions.section}
	switch {
	case !slices.Contains(known, p.key):
		f.unknown(p, "the file", known)
	case isNull(p.value): // Only {} says that there are to be none.
	case p.key == topics.section:
		f.topics = readNamed(f, topics, p.value)
	case p.key == groups.section:
		f.groups = readNamed(f, groups, p.value)
	case p.key == quotas.section:
		before := len(f.problems)
		f.quotas = readNamed(f, quotas, p.value)
		for _, e := range f.quotas {
			if err := e.value.Check(); err != nil && before == len(f.problems) {
				defer f.wrong(e.line, "%v; allowed: %s", err, strings.Join(quotas.fields.Keys(), ", "))
			}
		}
	default:
		f.readPermissions(p.value)
	}
}

func readNamed[T any](f *file, k *kind[T], n *yaml.Node) section[T] {
	all := section[T]{}
	for _, p := range f.pairs(n, k.section) {
		if e, ok := readEntry(f, k, p); ok {
			all = append(all, e)
		}
	}
	return all
}

func (f *file) readPermissions(n *yaml.Node) {
	f.permissions = section[permission]{}
	seen := map[string]int{}
	for _, user := range f.pairs(n, permissions.section) {
		if user.value.Kind != yaml.SequenceNode && !isNull(user.value) {
			f.wrong(user.line, "user %.130s has %s; allowed: a list such as [{topic: orders, allow: [pub]}]", user.key,
				describe(user.value))
			continue
		}
		for _, n := range user.value.Content {
			before := len(f.problems)
			switch e, ok := readEntry(f, permissions, pair{user.key, n.Line, resolve(n)}); {
			case !ok || len(f.problems) > before:
			case e.value.Resource == "" || e.value.Decision == "":
				f.wrong(e.line, "a permission of %s needs one of topic, group, cluster and resource, and allow or deny",
					user.key)
			case f.first(seen, permissions.name(&e.value), e.line, "permission "+permissions.name(&e.value)):
				f.permissions = append(f.permissions, e)
			}
		}
	}
}

func readEntry[T any](f *file, k *kind[T], named pair) (e entry[T], ok bool) {
	value, err := k.fresh(named.key)
	if err != nil {
		f.wrong(named.line, "%s %.130q: %v", k.noun, named.key, err)
		return e, false
	}
	e, where := entry[T]{value, named.line, map[string]int{}}, k.noun+" "+named.key
	for _, p := range f.pairs(named.value, where) {
		field := k.fields.ByKey(p.key)
		if field == nil {
			f.unknown(p, where, k.fields.Keys())
			continue
		}
		e.lines[p.key] = p.line
		for _, text := range f.texts(p, field.Type, where) {
			if err := field.Set(&e.value, text.key); err != nil {
				f.wrong(text.line, "%s: %s is %.80q: %v", where, p.key, text.key, err)
			}
		}
	}
	for _, field := range k.fields {
		for _, other := range field.Excludes {
			if e.lines[field.Key] > 0 && e.lines[other] > 0 {
				f.wrong(e.lines[other], "%s: %s contradicts %s; give one of them", where, other, field.Key)
			}
		}
	}
	return e, true
}

// texts returns, as keys, what a field is set to. Scalars keep their own text: 007 is no 7.
func (f *file) texts(p pair, s settings.Type, where string) (texts []pair) {
	scalar := func(n *yaml.Node, allowed string) (string, bool) {
		ok := n.Kind == yaml.ScalarNode && !isNull(n)
		f.visits++
		if !ok {
			f.wrong(n.Line, "%s: %s has %s; allowed: %s", where, p.key, describe(n), allowed)
		}
		return strings.TrimSpace(n.Value), ok
	}
	switch {
	case s == settings.ByTopic:
		for _, of := range f.pairs(p.value, where+": "+p.key) {
			if text, ok := scalar(of.value, "one value for each topic"); ok {
				texts = append(texts, pair{key: of.key + "=" + text, line: of.line})
			}
		}
	case s == settings.List && p.value.Kind == yaml.SequenceNode:
		var elements []string
		for _, n := range p.value.Content {
			text, ok := scalar(resolve(n), "a list of single values")
			if !ok {
				return nil
			}
			elements = append(elements, text)
		}
		texts = []pair{{key: strings.Join(elements, ","), line: p.line}}
	default:
		if text, ok := scalar(p.value, "a single value"); ok {
			texts = []pair{{key: text, line: p.line}}
		}
	}
	return texts
}

// pair is a key of a mapping with its value.
type pair struct {
	key   string
	line  int
	value *yaml.Node
}

// pairs returns the keys of a mapping, with those that it merges by "<<". Nothing counts as an empty mapping.
func (f *file) pairs(n *yaml.Node, where string) []pair { return f.merged(n, where, 0) }

func (f *file) merged(n *yaml.Node, where string, depth int) (all []pair) {
	n = resolve(n)
	f.visits += 1 + len(n.Content)
	switch {
	case isNull(n):
		return nil
	case f.visits > mostVisits || depth > mostMerges:
		f.visits = mostVisits
		if len(f.problems) == 0 {
			f.wrong(n.Line, "%s has an alias that contains itself, or there are too many aliases", where)
		}
		return nil
	case n.Kind != yaml.MappingNode:
		f.wrong(n.Line, "%s has %s; allowed: lines of the form key: value, with a space after the colon", where,
			describe(n))
		return nil
	}
	seen, inherited := map[string]int{}, []pair(nil)
	for kv := range slices.Chunk(n.Content, 2) {
		switch key, value := resolve(kv[0]), resolve(kv[1]); {
		case key.ShortTag() == "!!merge" && value.Kind == yaml.SequenceNode:
			for _, from := range value.Content {
				inherited = append(inherited, f.merged(from, where, depth+1)...)
			}
		case key.ShortTag() == "!!merge":
			inherited = append(inherited, f.merged(value, where, depth+1)...)
		case key.Kind != yaml.ScalarNode:
			f.wrong(key.Line, "%s has %s as a key; allowed: a name", where, describe(key))
		case f.first(seen, key.Value, key.Line, fmt.Sprintf("%s: %.130s", where, key.Value)):
			all = append(all, pair{key.Value, key.Line, value})
		}
	}
	for _, p := range inherited {
		if _, given := seen[p.key]; !given {
			seen[p.key] = p.line
			all = append(all, p)
		}
	}
	return all
}

func resolve(n *yaml.Node) *yaml.Node { return cmp.Or(n.Alias, n) }

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

func describe(n *yaml.Node) string {
	switch {
	case isNull(n):
		return "no value"
	case n.Kind == yaml.SequenceNode:
		return "a list"
	case n.Kind == yaml.MappingNode:
		return "keys"
	}
	return fmt.Sprintf("the value %.80q", n.Value)
}
