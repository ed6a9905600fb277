package applytool

import (
	"io"
	"slices"
	"strings"

	"raftmq/commitlog/quantity"
	"raftmq/transport/api"

	"go.yaml.in/yaml/v3"
)

// state is what a cluster has.
type state struct {
	placement   *api.Placement
	topics      []topic
	groups      []group
	quotas      []quota
	permissions []permission
	// users is nil if the user may not see them and their permissions.
	users map[string]bool
}

// document returns the file that describes the state. It leaves out what has its default.
func (s *state) document() *yaml.Node {
	root := &yaml.Node{Kind: yaml.MappingNode}
	addNamed(root, topics, slices.DeleteFunc(slices.Clone(s.topics), func(t topic) bool { return t.AsMade }))
	addNamed(root, groups, s.groups)
	addNamed(root, quotas, s.quotas)
	if s.users == nil {
		return root
	}
	all, byUser := add(root, permissions.section, &yaml.Node{Kind: yaml.MappingNode}), map[string]*yaml.Node{}
	for _, p := range s.permissions {
		if byUser[p.User] == nil {
			byUser[p.User] = add(all, p.User, &yaml.Node{Kind: yaml.SequenceNode})
		}
		n := nodeOf(permissions, p.User, &p)
		n.Style, byUser[p.User].Content = yaml.FlowStyle, append(byUser[p.User].Content, n)
	}
	return root
}

func (s *state) write(out io.Writer) error {
	encoder := yaml.NewEncoder(out)
	encoder.SetIndent(2)
	if err := encoder.Encode(s.document()); err != nil {
		return err
	}
	return encoder.Close()
}

func addNamed[T any](root *yaml.Node, k *kind[T], list []T) {
	all := add(root, k.section, &yaml.Node{Kind: yaml.MappingNode})
	for i := range list {
		add(all, k.name(&list[i]), nodeOf(k, k.name(&list[i]), &list[i]))
	}
}

func nodeOf[T any](k *kind[T], name string, value *T) *yaml.Node {
	n := &yaml.Node{Kind: yaml.MappingNode}
	fresh, _ := k.fresh(name) // the cluster has accepted the name
	for _, f := range k.fields {
		text := f.get(value)
		if text == "" || text == f.get(&fresh) && !f.always {
			continue
		}
		switch f.shape {
		case single:
			add(n, f.key, scalarOf(text))
		case list:
			elements := add(n, f.key, &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle})
			for _, e := range split(text) {
				elements.Content = append(elements.Content, scalarOf(e))
			}
		case byTopic:
			values := add(n, f.key, &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle})
			for _, e := range split(text) {
				key, text, _ := strings.Cut(e, "=")
				add(values, key, scalarOf(text))
			}
		}
	}
	return n
}

func add(mapping *yaml.Node, key string, value *yaml.Node) *yaml.Node {
	mapping.Content = append(mapping.Content, textOf(key), value)
	return value
}

// scalarOf writes plain numbers and truths without quotes.
func scalarOf(text string) *yaml.Node {
	if n, err := anyInt32.parse(text); text == "true" || text == "false" || err == nil && anyInt32.format(n) == text {
		return &yaml.Node{Kind: yaml.ScalarNode, Value: text}
	}
	return textOf(text)
}

// textOf also quotes what Helm's older YAML would take for a truth, such as no and y.
func textOf(text string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	if _, err := quantity.ParseBool(text); err == nil || strings.EqualFold(text, "y") || strings.EqualFold(text, "n") {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}
