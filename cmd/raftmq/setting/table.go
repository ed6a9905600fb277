package setting

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// When says when a setting can change.
type When int

// Values of When.
const (
	AtRestart    When = iota // of the node
	WhileRunning             // on all nodes, with raftmq config set or mqadmin updateBrokerConfig
	Never                    // fixed when the cluster is bootstrapped
)

// Setting describes one setting of a configuration C. Its value is C's field of the same name: node-id is NodeID.
type Setting[C any] struct {
	// Name is that of the flag and of the file's key; in the environment it is PREFIX_NAME.
	Name string
	// RocketMQ is RocketMQ's name of the same setting, and Replaces names of RocketMQ's that mean something near it.
	RocketMQ string
	Replaces []string
	Kind     Kind
	// Default is read like a value that was typed. "": the field's zero value.
	Default string
	// DefaultText says in words what an empty default means.
	DefaultText string
	Change      When
	Help        string
	// Hidden settings are left out of help texts and pages. Obsolete ones have no field: any value is accepted and has
	// no effect.
	Hidden, Obsolete bool
	// Property overrides the value that is shown under RocketMQ's name.
	Property func(c *C) string
	// Check says whether the value fits those of other settings, once all are known.
	Check func(c *C) *Conflict
}

// Conflict is a value that does not fit another setting's.
type Conflict struct {
	With   string // the other setting's name; may be empty
	Reason string // what is allowed
}

// Section is a part of the table with its heading.
type Section[C any] struct {
	Title    string
	Settings []*Setting[C]
}

// Table describes all settings of C.
type Table[C any] []Section[C]

// All visits the settings in order.
func (t Table[C]) All() iter.Seq[*Setting[C]] {
	return func(yield func(*Setting[C]) bool) {
		for _, section := range t {
			for _, s := range section.Settings {
				if !yield(s) {
					return
				}
			}
		}
	}
}

// Names lists what can be typed, without hidden settings.
func (t Table[C]) Names() []string {
	var names []string
	for s := range t.All() {
		if !s.Hidden {
			names = append(names, s.Name)
		}
	}
	return names
}

// byName finds a setting, in small or capital letters.
func (t Table[C]) byName(name string) *Setting[C] {
	for s := range t.All() {
		if strings.EqualFold(s.Name, name) {
			return s
		}
	}
	return nil
}

// Check says why a setting, which must exist, cannot have a value.
func (t Table[C]) Check(name, value string) error {
	_, err := t.byName(name).Kind.Read(value)
	return err
}

// ByRocketMQ finds a setting by RocketMQ's name.
func (t Table[C]) ByRocketMQ(name string) *Setting[C] {
	for s := range t.All() {
		if s.RocketMQ != "" && s.RocketMQ == name {
			return s
		}
	}
	return nil
}

// meant returns the name that an unknown one most likely stands for, with the reason if that is not a typing error.
func (t Table[C]) meant(name string) string {
	names := t.Names()
	if near := Nearest(name, names); normalized(near) == normalized(name) {
		return near
	}
	for s := range t.All() {
		for _, other := range append([]string{s.RocketMQ}, s.Replaces...) {
			if other != "" && normalized(other) == normalized(name) {
				return s.Name
			}
		}
	}
	return Nearest(name, names)
}

// field is the setting's place in c.
func (s *Setting[C]) field(c *C) reflect.Value {
	wanted := strings.ReplaceAll(s.Name, "-", "")
	return reflect.ValueOf(c).Elem().FieldByNameFunc(func(name string) bool { return strings.EqualFold(name, wanted) })
}

func (s *Setting[C]) set(c *C, value any) { s.field(c).Set(reflect.ValueOf(value)) }

// Value is the text of the setting's value in c.
func (s *Setting[C]) Value(c *C) string {
	if s.Obsolete {
		return ""
	}
	return s.Kind.Write(s.field(c).Interface())
}

// Defaults sets all settings to their defaults.
func (t Table[C]) Defaults(c *C) {
	for s := range t.All() {
		if s.Obsolete || s.Default == "" {
			continue
		}
		value, err := s.Kind.Read(s.Default)
		if err != nil {
			panic(fmt.Sprintf("setting: default of %s: %v", s.Name, err)) // a mistake in the table; a test reads all
		}
		s.set(c, value)
	}
}

// conflicts lists what does not fit together, except with settings whose own values were refused.
func (t Table[C]) conflicts(c *C, refused map[string]bool) map[*Setting[C]]error {
	found := map[*Setting[C]]error{}
	for s := range t.All() {
		if s.Check == nil || refused[s.Name] {
			continue
		}
		conflict := s.Check(c)
		switch {
		case conflict == nil || refused[conflict.With]:
		case conflict.With == "":
			found[s] = fmt.Errorf("%s", conflict.Reason)
		default:
			found[s] = fmt.Errorf("contradicts --%s %s: %s", conflict.With, t.byName(conflict.With).Value(c),
				conflict.Reason)
		}
	}
	return found
}

// Properties are the settings under RocketMQ's names, with values in RocketMQ's form.
func (t Table[C]) Properties(c *C) map[string]string {
	m := map[string]string{}
	for s := range t.All() {
		switch {
		case s.RocketMQ == "":
		case s.Property != nil:
			m[s.RocketMQ] = s.Property(c)
		default:
			m[s.RocketMQ] = s.Kind.writeProperty(s.field(c).Interface())
		}
	}
	return m
}

// Running is c with what was changed while the cluster runs: values in RocketMQ's form under
// RocketMQ's names. What this version cannot read, or what does not fit c, is left out.
func (t Table[C]) Running(c *C, changed map[string]string) *C {
	now := *c
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		if s := t.ByRocketMQ(name); s != nil && s.Change == WhileRunning {
			if next, _, err := t.change(&now, s, changed[name]); err == nil {
				now = *next
			}
		}
	}
	return &now
}

// CheckChange says why a setting may not get a value while the cluster runs, given what was changed
// before. Otherwise it returns the value in RocketMQ's form, which every version reads. An empty
// value goes back to each node's own.
func (t Table[C]) CheckChange(c *C, changed map[string]string, name, value string) (string, error) {
	s := t.ByRocketMQ(name)
	switch {
	case s == nil:
		return "", t.unknownChange(name)
	case s.Change == Never:
		return "", fmt.Errorf("%s was fixed when the cluster was bootstrapped", name)
	case s.Change == AtRestart:
		return "", fmt.Errorf("%s cannot be changed while a node runs: change its flag --%s or "+
			"the configuration file, and restart the nodes one by one", name, s.Name)
	case value == "":
		return "", nil
	}
	_, property, err := t.change(t.Running(c, changed), s, value)
	if err != nil {
		return "", fmt.Errorf("%s %q: %w", name, value, err)
	}
	return property, nil
}

// change returns c with another value of s, given in RocketMQ's form or as typed elsewhere, and the
// value in RocketMQ's form.
func (t Table[C]) change(c *C, s *Setting[C], text string) (*C, string, error) {
	value, err := s.Kind.readProperty(text)
	if err != nil {
		return nil, "", err
	}
	next := *c
	s.set(&next, value)
	before := t.conflicts(c, nil)
	for other, conflict := range t.conflicts(&next, nil) {
		if before[other] == nil {
			return nil, "", fmt.Errorf("%s %s %w", cmp.Or(other.RocketMQ, other.Name), other.Value(&next), conflict)
		}
	}
	return &next, s.Kind.writeProperty(value), nil
}

func (t Table[C]) unknownChange(name string) error {
	var names []string
	for s := range t.All() {
		if s.Change == WhileRunning {
			names = append(names, s.RocketMQ)
		}
	}
	slices.Sort(names)
	text := ""
	if near := Nearest(name, names); near != "" {
		text = didYouMean(near)
	}
	return fmt.Errorf("there is no setting %s%s; while the cluster runs these can be changed: %s", name, text,
		strings.Join(names, ", "))
}
