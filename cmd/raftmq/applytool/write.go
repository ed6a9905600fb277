package applytool

import (
	"io"
	"slices"
	"strconv"
	"strings"

	"raftmq/commitlog/quantity"
	"raftmq/fsm/settings"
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

	// These have the fields of api.CatalogTopic and api.CatalogGroup that are no settings, by name.
	holders                            map[string]string
	asMade, topicDiffers, groupDiffers map[string]bool
}

func newState(all api.Catalog) *state {
	s := &state{
		holders:      map[string]string{},
		asMade:       map[string]bool{},
		topicDiffers: map[string]bool{},
		groupDiffers: map[string]bool{},
	}
	for _, t := range all.Topics {
		s.topics = append(s.topics, t.Topic)
		s.holders[t.TopicName] = t.Holders
		s.asMade[t.TopicName] = t.AsMade
		s.topicDiffers[t.TopicName] = t.Differs
	}
	for _, g := range all.Groups {
		s.groups = append(s.groups, g.Group)
		s.groupDiffers[g.GroupName] = g.Differs
	}
	return s
}

// document returns the file that describes the state. It leaves out what has its default.
func (s *state) document() *yaml.Node {
	root := &yaml.Node{Kind: yaml.MappingNode}
	asMade := func(t topic) bool { return s.asMade[t.TopicName] }
	addNamed(root, topics, slices.DeleteFunc(slices.Clone(s.topics), asMade))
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
		n.Style = yaml.FlowStyle
		byUser[p.User].Content = append(byUser[p.User].Content, n)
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
		text := f.Shown(value)
		if text == "" || text == f.Shown(&fresh) && !f.AlwaysExported {
			continue
		}
		switch f.Type {
		case settings.List:
			elements := add(n, f.Key, &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle})
			for _, e := range settings.SplitList(text) {
				elements.Content = append(elements.Content, scalarOf(e))
			}
		case settings.ByTopic:
			values := add(n, f.Key, &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle})
			for _, e := range settings.SplitList(text) {
				key, text, _ := strings.Cut(e, "=")
				add(values, key, scalarOf(text))
			}
		default:
			add(n, f.Key, scalarOf(text))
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
	n, err := strconv.ParseInt(text, 10, 32)
	if text == "true" || text == "false" || err == nil && strconv.FormatInt(n, 10) == text {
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
