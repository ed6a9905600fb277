package setting

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"go.yaml.in/yaml/v3"
)

// entry is one key of a file with its value as typed.
type entry struct {
	key  string
	text string
	list bool // a YAML list, joined by commas
	line int
	err  error // there is no usable value
}

// notYAML is a file of lines such as key=value: RocketMQ's broker.conf.
type notYAML struct{ entries []entry }

func (*notYAML) Error() string { return "is a file of key=value lines" }

// readFile returns the keys of a YAML file. Scalars keep their own text: 007 is no 7.
func readFile(path string) ([]entry, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, FileProblem(err)
	}
	return parseFile(b)
}

// FileProblem says why a file cannot be read, for an error that names the file already.
func FileProblem(err error) error {
	if bad, ok := errors.AsType[*os.PathError](err); ok {
		return fmt.Errorf("%w; check the path", bad.Err)
	}
	return err
}

func parseFile(b []byte) ([]entry, error) {
	if list := properties(b); list != nil {
		return nil, &notYAML{list}
	}
	// A no-break space, as browsers and word processors write it, is no blank for YAML, and no value has one.
	decoder := yaml.NewDecoder(bytes.NewReader(bytes.ReplaceAll(b, []byte("\u00a0"), []byte(" "))))
	var doc, next yaml.Node
	if err := decoder.Decode(&doc); errors.Is(err, io.EOF) {
		return nil, nil
	} else if err != nil {
		return nil, yamlError(err)
	}
	if err := decoder.Decode(&next); !errors.Is(err, io.EOF) {
		return nil, errors.New("holds several YAML documents: one is allowed")
	}
	root := doc.Content[0]
	if root.Kind == yaml.ScalarNode && root.ShortTag() == "!!null" {
		return nil, nil // only comments
	}
	if root.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("line %d: allowed: lines of the form key: value, with a space after the colon",
			root.Line)
	}
	return entries(root, ""), nil
}

func yamlError(err error) error {
	line, reason, advice := YAMLSyntax(err)
	return fmt.Errorf("is not valid YAML: line %d: %s%s", line, reason, advice)
}

// entries lists the keys of a mapping; those of a mapping inside it get its key as prefix.
func entries(mapping *yaml.Node, prefix string) []entry {
	var list []entry
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		key, value := mapping.Content[i], mapping.Content[i+1]
		if value.Kind == yaml.AliasNode {
			value = value.Alias
		}
		e := entry{key: prefix + key.Value, line: key.Line}
		switch {
		case key.Kind != yaml.ScalarNode:
			e.key, e.err = prefix+"{", errNoKey
		case value.Kind == yaml.MappingNode && value.Style&yaml.FlowStyle != 0:
			e.err = errors.New("has a value in braces: is it a template that was not filled in?")
		case value.Kind == yaml.MappingNode && prefix == "":
			list = append(list, entries(value, e.key+".")...)
			continue
		case value.Kind == yaml.MappingNode:
			e.err = errors.New("has keys below it: a single value is expected")
		case value.Kind == yaml.SequenceNode:
			e.list = true
			e.text, e.err = sequence(value)
		case value.ShortTag() == "!!null":
			e.err = errNoValue
		default:
			e.text = value.Value
		}
		list = append(list, e)
	}
	return list
}

var errNoKey = errors.New("is not a key: is it a template that was not filled in?")

// errNoValue: the default applies.
var errNoValue = errors.New("has no value")

// sequence joins a list's items.
func sequence(node *yaml.Node) (string, error) {
	items := make([]string, len(node.Content))
	for i, item := range node.Content {
		if item.Kind == yaml.AliasNode {
			item = item.Alias
		}
		if item.Kind != yaml.ScalarNode || item.ShortTag() == "!!null" {
			return "", fmt.Errorf("has an item in line %d that is not a value: a text with a colon and a space needs "+
				"quotation marks", item.Line)
		}
		items[i] = item.Value
	}
	return strings.Join(items, ","), nil
}
