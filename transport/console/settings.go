package console

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/fsm/settings"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// The fields of a request that are settings, and the forms of the pages, come from the tables of package settings.

// givenSettings is the part of a request's body that has settings.
type givenSettings[T any] struct {
	table settings.Table[T]
	// fields has the whole body as it came.
	fields map[string]json.RawMessage
}

// decode keeps the settings of a body, and decodes its other fields into others.
func (g *givenSettings[T]) decode(table settings.Table[T], body []byte, others any) error {
	g.table = table
	if err := json.Unmarshal(body, &g.fields); err != nil {
		return err
	}
	rest := maps.Clone(g.fields)
	maps.DeleteFunc(rest, func(name string, _ json.RawMessage) bool { return table.ByJSON(name) != nil })
	text, _ := json.Marshal(rest) // It has come as JSON.
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	return d.Decode(others)
}

// values checks the settings. A field that is null or empty counts as not given.
func (g *givenSettings[T]) values(r *request) settings.Values {
	values := settings.Values{}
	for _, name := range slices.Sorted(maps.Keys(g.fields)) {
		s := g.table.ByJSON(name)
		if s == nil {
			continue
		}
		text := settingText(s.Type, g.fields[name])
		if text == "" {
			continue
		}
		var t T
		err := s.Set(&t, text)
		hasOwnSpelling := s.Attribute != "" && s.Type != settings.Switch // In RocketMQ, any text can mean true.
		if err != nil && hasOwnSpelling && s.SetAttribute(&t, text) == nil {
			text = s.Get(&t) // The API also takes RocketMQ's spelling, such as a retention of "12" for hours.
		} else if err != nil {
			r.wrong("%s %.80q: %v", name, text, err)
		}
		values[s.Key] = text
	}
	if first, second := g.table.Contradiction(values); first != nil {
		r.wrong("%s contradicts %s; give one of them", first.JSON, second.JSON)
	}
	return values
}

// settingText returns a JSON value as a flag would give it.
func settingText(kind settings.Type, value json.RawMessage) string {
	var text string
	var list []string
	var byTopic map[string]json.RawMessage
	switch {
	case json.Unmarshal(value, &text) == nil:
		return text
	case kind == settings.List && json.Unmarshal(value, &list) == nil:
		return strings.Join(list, ",")
	case kind == settings.ByTopic && json.Unmarshal(value, &byTopic) == nil:
		for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
			list = append(list, topic+"="+settingText(settings.Text, byTopic[topic]))
		}
		return strings.Join(list, ",")
	}
	return string(value)
}

// settingProperties describes what settingText takes to the OpenAPI description.
func settingProperties[T any](table settings.Table[T], defaults T) (properties []property) {
	for _, s := range table {
		p := property{name: s.JSON, doc: s.Help + " Allowed: " + s.Allowed + ".", like: []any{""}}
		switch {
		case s.Type == settings.Number, s.Key == settings.Perm:
			p.like = []any{0, ""}
		case s.Type == settings.Switch:
			p.like = []any{false, ""}
		case s.Type == settings.List:
			p.like = []any{[]string{}, ""}
		case s.Type == settings.ByTopic:
			p.like = []any{map[string]string{}, ""}
		}
		if value := s.Get(&defaults); value != "" {
			p.doc += " At creation the default is: " + value + "."
		}
		properties = append(properties, p)
	}
	return properties
}

// blame adds the field and its value to the refusal of a setting.
func blame[T any](table settings.Table[T], given settings.Values, err error) error {
	if s := table.Blamed(settings.KeyOf(err), given); s != nil {
		return fmt.Errorf("%s %.80q: %w", s.JSON, given[s.Key], err)
	}
	return err
}

// settingField describes a setting to a form.
type settingField struct {
	Name     string        `json:"name"`
	Label    string        `json:"label"`
	Help     string        `json:"help"`
	Type     settings.Type `json:"type"`
	Allowed  string        `json:"allowed"`
	Choices  []string      `json:"choices,omitempty"`
	Example  string        `json:"example"`
	Advanced bool          `json:"advanced,omitempty"`
	Default  string        `json:"default"`
	Value    string        `json:"value"`
	// ClusterMillis is set if the default stands for a duration of the cluster. It is 0 if the leader does not tell it.
	ClusterMillis *int64 `json:"clusterMillis,omitempty"`
}

func settingFields[T any](table settings.Table[T], defaults, present T) (fields []settingField) {
	for _, s := range table {
		fields = append(fields, settingField{
			Name:     s.JSON,
			Label:    s.Label,
			Help:     s.Help,
			Type:     s.Type,
			Allowed:  s.Allowed,
			Choices:  s.Choices,
			Example:  s.Example,
			Advanced: s.Advanced,
			Default:  s.Get(&defaults),
			Value:    s.Get(&present),
		})
	}
	return fields
}

type topicSettingsQuery struct {
	Topic string `query:"topic" doc:"Without it, the values are those of a new topic."`
}

func (c *Console) topicSettings(ctx context.Context, r *request, q topicSettingsQuery) (page[settingField], error) {
	fields, err := describeSettings(ctx, r, q.Topic, settings.OfTopics, settings.NewTopic(""), c.admin.ReadTopic)
	if err != nil {
		return fields, err
	}
	for i, s := range settings.OfTopics {
		if s.Key == settings.Retention {
			fields.Items[i].ClusterMillis = new(c.defaultRetentionMillis(ctx))
		}
	}
	return fields, nil
}

// defaultRetentionMillis returns 0 if no leader responds, because the settings of a new topic need no leader.
func (c *Console) defaultRetentionMillis(ctx context.Context) int64 {
	var p api.Placement
	_ = client.Call(ctx, c.admin.Cluster().InvokeAny, api.GetPlacement, api.PlacementRequest{}, &p)
	return p.RetentionMillis
}

type groupSettingsQuery struct {
	Group string `query:"group" doc:"Without it, the values are those of a new consumer group."`
}

func (c *Console) groupSettings(ctx context.Context, r *request, q groupSettingsQuery) (page[settingField], error) {
	return describeSettings(ctx, r, q.Group, settings.OfGroups, settings.NewGroup(""), c.admin.ReadGroup)
}

func describeSettings[T any](
	ctx context.Context, r *request, name string, table settings.Table[T], defaults T,
	read func(context.Context, string) (T, error),
) (page[settingField], error) {
	if name != "" {
		r.name("the name", name, remoting.MaxGroupLen)
	}
	present := defaults
	err := r.check()
	if err == nil && name != "" {
		present, err = read(ctx, name)
	}
	return page[settingField]{Items: settingFields(table, defaults, present)}, err
}
