package applytool

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"raftmq/commitlog/quantity"
	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/adminclient"
	"raftmq/transport/auth"
)

type (
	topic      = settings.Topic
	group      = settings.Group
	quota      = command.Quota
	permission = adminclient.Permission
)

// kind describes what a section of the file holds.
type kind[T any] struct {
	noun, section string
	// fields are the keys of an entry. They are named after the flags of the commands that set the same.
	fields settings.Table[T]
	// fresh returns an entry with the defaults, and an error if no entry can have the name.
	fresh func(name string) (T, error)
	name  func(*T) string
}

func checkName(name string, most int, reserved bool) error {
	if !record.LegalName(name) || len(name) > most {
		return fmt.Errorf("allowed in a name: up to %d letters, digits and %% | _ -", most)
	} else if reserved {
		return errors.New("this name belongs to the broker")
	}
	return nil
}

func textIf(applies bool, value any) string {
	if !applies {
		return ""
	}
	return fmt.Sprint(value)
}

var topics = &kind[topic]{
	noun:    "topic",
	section: "topics",
	fields:  settings.OfTopics,
	name:    func(t *topic) string { return t.TopicName },
	fresh: func(name string) (topic, error) {
		t := settings.NewTopic(name)
		if record.OfGroup(name) {
			t.ReadQueueNums, t.WriteQueueNums = 1, 1
		}
		return t, checkName(name, record.MaxTopicLen, record.IsSystemTopic(name))
	},
}

var groups = &kind[group]{
	noun:    "group",
	section: "groups",
	fields:  settings.OfGroups,
	name:    func(g *group) string { return g.GroupName },
	fresh: func(name string) (group, error) {
		// Earlier releases have made consumer groups with longer names than a new one may have.
		return settings.NewGroup(name), checkName(name, 255, record.IsSystemGroup(name))
	},
}

var size = settings.Codec[int64]{
	Form:   settings.Form{Allowed: "a size such as 500MiB, or 0 for no limit"},
	Format: quantity.FormatSize,
	Parse: func(text string) (int64, error) {
		n, err := quantity.ParseSize(text)
		if err != nil {
			return 0, settings.ErrNotAllowed
		}
		return n, nil
	},
}

var limit = settings.Whole[int64](0, math.MaxInt64)

var quotas = &kind[quota]{
	noun:    "quota",
	section: "quotas",
	name:    func(q *quota) string { return q.Name },
	fresh:   func(name string) (quota, error) { return quota{Name: name}, quota{Name: name, MaxQueues: 1}.Check() },
	fields: settings.Table[quota]{
		{Key: "max-stored", Value: settings.Field(size, func(q *quota) *int64 { return &q.MaxStored })},
		{Key: "max-send-rate", Value: settings.Field(size, func(q *quota) *int64 { return &q.MaxSendRate })},
		{Key: "max-queues", Value: settings.Field(limit, func(q *quota) *int64 { return &q.MaxQueues })},
		{Key: "max-lite-topics", Value: settings.Field(limit, func(q *quota) *int64 { return &q.MaxLiteTopics })},
	},
}

// permissions are listed under their user, and a user has at most one of each name.
var permissions = &kind[permission]{
	noun:    "permission",
	section: "permissions",
	name:    func(p *permission) string { return p.User + " " + p.Resource + textIf(p.Default, " (default)") },
	fresh: func(user string) (permission, error) {
		return permission{User: user, Exclusive: true}, command.CheckUserName(user)
	},
	fields: settings.Table[permission]{
		{Key: "topic", Value: resource("Topic:"), Excludes: []string{"group", "cluster", "resource"}},
		{Key: "group", Value: resource("Group:"), Excludes: []string{"cluster", "resource"}},
		{Key: "cluster", Value: resource("Cluster:"), Excludes: []string{"resource"}},
		{Key: "resource", Value: resource("")},
		{Key: "allow", Value: actions("allow"), Excludes: []string{"deny"}},
		{Key: "deny", Value: actions("deny"), Excludes: []string{"additive"}},
		{Key: "source", Value: sources},
		{Key: "default", Value: settings.Field(settings.Bool, func(p *permission) *bool { return &p.Default })},
		{Key: "additive", Value: additive},
	},
}

func resource(prefix string) settings.Value[permission] {
	return settings.Value[permission]{
		Get: func(p *permission) string {
			name, ok := strings.CutPrefix(p.Resource, prefix)
			return textIf(ok && (prefix != "" || !strings.Contains(name, ":")), name)
		},
		Set: func(p *permission, text string) error {
			p.Resource = prefix + text
			return checkPermission(permission{Resource: p.Resource})
		},
	}
}

func actions(decision string) settings.Value[permission] {
	return settings.Value[permission]{
		Form: settings.Form{Type: settings.List},
		Get:  func(p *permission) string { return textIf(p.Decision == decision, sortedText(p.Actions)) },
		Set: func(p *permission, text string) error {
			p.Decision = decision
			p.Actions = append([]string{}, settings.SplitList(text)...)
			return checkPermission(permission{Actions: p.Actions})
		},
	}
}

var sources = settings.Value[permission]{
	Form: settings.Form{Type: settings.List},
	Get:  func(p *permission) string { return sortedText(p.Sources) },
	Set: func(p *permission, text string) error {
		p.Sources = settings.SplitList(text)
		if len(p.Sources) == 0 {
			return errors.New("allowed: at least one address or range; without this key, all may connect")
		}
		return checkPermission(permission{Sources: slices.Clone(p.Sources)})
	},
}

var additive = settings.Value[permission]{
	Get: func(p *permission) string { return strconv.FormatBool(p.Decision == "allow" && !p.Exclusive) },
	Set: func(p *permission, text string) error {
		adds, err := settings.Bool.Read(text)
		p.Exclusive = !adds
		return err
	},
}

// checkPermission checks the parts that a permission has, and writes its actions as the server does.
func checkPermission(p permission) error {
	if p.Actions == nil {
		p.Actions = []string{"all"}
	}
	return auth.CheckPermission(&command.Permission{
		Resource: cmp.Or(p.Resource, "*"),
		Actions:  p.Actions,
		Sources:  p.Sources,
		Decision: command.DecisionAllow,
	})
}

func sortedText(list []string) string {
	return strings.Join(slices.Compact(slices.Sorted(strings.SplitSeq(strings.ToLower(strings.Join(list, ",")), ","))),
		",")
}
