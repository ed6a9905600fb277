package setting

import (
	"fmt"
	"strings"
)

// String says when a setting can change.
func (w When) String() string { return [...]string{"with a restart", "while running", "never"}[w] }

// Current is a setting of a running node.
type Current struct {
	Name string
	// Value is in effect, and Own is the node's own.
	Value, Own string
	// ForCluster says that a value was set for the whole cluster.
	ForCluster bool
	Change     When
}

// Current lists the settings of a node whose own configuration is c. changed is as for Running.
func (t Table[C]) Current(c *C, changed map[string]string) (list []Current) {
	running := t.Running(c, changed)
	for s := range t.All() {
		if !s.Hidden && !s.Obsolete {
			set := s.Change == WhileRunning && changed[s.RocketMQ] != ""
			list = append(list, Current{s.Name, s.Value(running), s.Value(c), set, s.Change})
		}
	}
	return list
}

// find returns the setting with one of its two names.
func (t Table[C]) find(name string) (*Setting[C], error) {
	name = strings.TrimPrefix(name, "--")
	for s := range t.All() {
		if !s.Obsolete && !s.Hidden && name != "" && (strings.EqualFold(s.Name, name) || s.RocketMQ == name) {
			return s, nil
		}
	}
	return nil, fmt.Errorf("there is no setting %q%s; raftmq config get --all lists them", name,
		didYouMean(t.meant(name)))
}

// Name returns the name of the setting that was typed by its own or RocketMQ's name.
func (t Table[C]) Name(typed string) (string, error) {
	s, err := t.find(typed)
	if err != nil {
		return "", err
	}
	return s.Name, nil
}

// Change is a new value of a setting for the whole cluster.
type Change struct {
	Name string
	// Key and Property are the name and the value in RocketMQ's form. An empty Property restores each node's own value.
	Key, Property string
}

// Unset returns the change that restores each node's own value, or says why the setting cannot change now.
func (t Table[C]) Unset(name string) (Change, error) {
	s, err := t.find(name)
	switch {
	case err != nil:
		return Change{}, err
	case s.Change == Never:
		return Change{}, fmt.Errorf("%s was fixed when the cluster was bootstrapped and cannot be changed", s.Name)
	case s.Change == AtRestart:
		return Change{}, fmt.Errorf("%s cannot be changed while a node runs: change the flag --%[1]s or the "+
			"configuration file, and restart the nodes one by one", s.Name)
	}
	return Change{Name: s.Name, Key: s.RocketMQ}, nil
}

// Set returns the change to a value as it was typed. Under RocketMQ's name, a number has RocketMQ's unit.
func (t Table[C]) Set(name, text string) (Change, error) {
	change, err := t.Unset(name)
	if err != nil {
		return change, err
	}
	s := t.byName(change.Name)
	read := s.Kind.readTyped
	if name == s.RocketMQ {
		read = s.Kind.readProperty
	}
	value, err := read(strings.TrimSpace(text))
	if err != nil {
		return change, &Error{Source{Key: name}, text, err}
	}
	change.Property = s.Kind.writeProperty(value)
	return change, nil
}
