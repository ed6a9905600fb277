package applytool

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/commitlog/quantity"
	"raftmq/commitlog/record"
	"raftmq/fsm/catalog"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// The keys are named after the flags of the commands that set the same.

type (
	topic      = api.CatalogTopic
	group      = api.CatalogGroup
	quota      = command.Quota
	permission = adminclient.Permission
)

var (
	queueCount = number[int32](0, catalog.MaxQueues)
	anyInt32   = number[int32](math.MinInt32, math.MaxInt32)
	anyInt64   = number[int64](math.MinInt64, math.MaxInt64)
)

func checkName(name string, most int, reserved bool) error {
	if !record.LegalName(name) || len(name) > most {
		return fmt.Errorf("allowed in a name: up to %d letters, digits and %% | _ -", most)
	} else if reserved {
		return errors.New("this name belongs to the broker")
	}
	return nil
}

var topics = &kind[topic]{
	noun:    "topic",
	section: "topics",
	name:    func(t *topic) string { return t.TopicName },
	differs: func(t *topic) bool { return t.Differs },
	fresh: func(name string) (t topic, err error) {
		t.TopicName, t.Perm, t.TopicFilterType = name, remoting.PermRead|remoting.PermWrite, remoting.FilterSingleTag
		if t.ReadQueueNums = adminclient.DefaultTopicQueues; record.OfGroup(name) {
			t.ReadQueueNums = 1
		}
		t.WriteQueueNums = t.ReadQueueNums
		return t, checkName(name, record.MaxTopicLen, record.IsSystemTopic(name))
	},
	fields: []field[topic]{
		{
			key: "queues",
			get: func(t *topic) string { return textIf(t.ReadQueueNums == t.WriteQueueNums, t.ReadQueueNums) },
			set: func(t *topic, text string) (err error) {
				t.ReadQueueNums, err = queueCount.parse(text)
				t.WriteQueueNums = t.ReadQueueNums
				return err
			},
			excludes: []string{"read-queue-nums", "write-queue-nums"},
			always:   true,
			mention:  "its queues",
		},
		unequalQueues("read-queue-nums", func(t *topic) *int32 { return &t.ReadQueueNums }).mentioned("its queues"),
		unequalQueues("write-queue-nums", func(t *topic) *int32 { return &t.WriteQueueNums }),
		plain("on", brokerGroups, func(t *topic) *string { return &t.On }).shaped(list).mentioned("placed"),
		plain("perm", perm, func(t *topic) *int32 { return &t.Perm }),
		plain("order", truth, func(t *topic) *bool { return &t.Order }),
		plain("message-type", word(true, append([]string{"UNSPECIFIED"}, metadata.MessageTypes...)...),
			func(t *topic) *string { return &t.MessageType }).mentioned("the type"),
		plain("retention", codec[time.Duration]{durationOrOff, cli.ParseRetention},
			func(t *topic) *time.Duration { return &t.Retention }).mentioned("retention"),
		plain("dedup-window", codec[time.Duration]{durationOrOff, parseDedupWindow},
			func(t *topic) *time.Duration { return &t.DedupWindow }).mentioned(record.DedupAttribute),
		plain("standby", standby, func(t *topic) *string { return &t.Standby }).mentioned("standby"),
		plain("filter-type", word(false, remoting.FilterSingleTag, "MULTI_TAG"),
			func(t *topic) *string { return &t.TopicFilterType }),
		plain("sys-flag", anyInt32, func(t *topic) *int32 { return &t.TopicSysFlag }),
	},
}

func textIf(applies bool, value any) string {
	if !applies {
		return ""
	}
	return fmt.Sprint(value)
}

func unequalQueues(key string, at func(*topic) *int32) field[topic] {
	f := plain(key, queueCount, at).exported()
	f.get = func(t *topic) string { return textIf(t.ReadQueueNums != t.WriteQueueNums, *at(t)) }
	return f
}

var brokerGroups = codec[string]{func(s string) string { return s }, func(text string) (string, error) {
	if len(split(text)) == 0 {
		return "", errors.New("allowed: names of broker groups, or all")
	}
	return strings.Join(split(text), ","), nil
}}

var permWords = map[int32]string{6: "rw", 4: "r", 2: "w", 0: "none"}

var perm = codec[int32]{
	func(bits int32) string { return cmp.Or(permWords[bits], fmt.Sprint(bits)) },
	func(text string) (int32, error) {
		for bits, word := range permWords {
			if strings.EqualFold(text, word) {
				return bits, nil
			}
		}
		if bits, err := number[int32](0, 15).parse(text); err == nil {
			return bits, nil
		}
		return 0, errors.New("allowed: rw, r, w, none, or RocketMQ's number")
	},
}

var standby = codec[string]{func(s string) string { return cmp.Or(s, "auto") }, func(text string) (string, error) {
	is, err := optional("auto", truth).parse(text)
	if is == nil {
		return "", err
	}
	return strconv.FormatBool(*is), nil
}}

func durationOrOff(d time.Duration) string {
	return cmp.Or(textIf(d != 0, quantity.FormatDuration(d)), "off")
}

func parseDedupWindow(text string) (time.Duration, error) {
	if strings.EqualFold(text, "off") {
		return 0, nil
	}
	if window, err := quantity.ParseDuration(text); err == nil {
		return record.ParseDedupWindow(window.String())
	}
	return record.ParseDedupWindow("") // its error says what is allowed
}

var groups = &kind[group]{
	noun:    "group",
	section: "groups",
	name:    func(g *group) string { return g.GroupName },
	differs: func(g *group) bool { return g.Differs },
	fresh: func(name string) (group, error) {
		// Earlier releases have made groups with longer names than a new one may have.
		return group{GroupConfig: command.DefaultGroup(name)}, checkName(name, 255, record.IsSystemGroup(name))
	},
	fields: []field[group]{
		plain("retry-max-times", number[int32](-1, math.MaxInt32), func(g *group) *int32 { return &g.RetryMaxTimes }),
		plain("retry-queue-nums", queueCount, func(g *group) *int32 { return &g.RetryQueueNums }),
		{key: "retry-delays", shape: list, get: retryDelays, set: setRetryDelays, excludes: []string{"retry-policy"}},
		{key: "retry-policy", get: retryPolicy, set: setRetryPolicy, mention: "groupRetryPolicy"},
		plain("orderly", optional("auto", truth), func(g *group) **bool { return &g.ConsumeMessageOrderly }),
		plain("priority-factor", optional("default", number(0, 100)),
			func(g *group) **int { return &g.PriorityFactor }).mentioned(command.PriorityFactorAttribute),
		ofModes("modes", func(m api.CatalogMode) string { return cmp.Or(textIf(m.Pop, "pop"), "pull") },
			func(m *api.CatalogMode, text string) error {
				mode, err := word(false, "pop", "pull").parse(text)
				m.Pop = mode == "pop"
				return err
			}).mentioned("a mode"),
		ofModes("pop-share-queue-nums", func(m api.CatalogMode) string { return textIf(m.Share != 0, m.Share) },
			func(m *api.CatalogMode, text string) (err error) { m.Share, err = anyInt32.parse(text); return err }),
		plain("consume-enable", truth, func(g *group) *bool { return &g.ConsumeEnable }),
		plain("consume-broadcast-enable", truth, func(g *group) *bool { return &g.ConsumeBroadcastEnable }),
		plain("consume-from-min-enable", truth, func(g *group) *bool { return &g.ConsumeFromMinEnable }),
		plain("consume-timeout-minute", optional("default", anyInt32),
			func(g *group) **int32 { return &g.ConsumeTimeoutMinute }),
		plain("notify-consumer-ids-changed-enable", truth,
			func(g *group) *bool { return &g.NotifyConsumerIDsChangedEnable }),
		plain("broker-id", anyInt64, func(g *group) *int64 { return &g.BrokerID }),
		plain("which-broker-when-consume-slowly", anyInt64,
			func(g *group) *int64 { return &g.WhichBrokerWhenConsumeSlowly }),
		plain("sys-flag", optional("default", anyInt32), func(g *group) **int32 { return &g.GroupSysFlag }),
	},
}

// retryDelays is the text of a policy that is a list, and retryPolicy that of any other.
func retryDelays(g *group) string {
	p, err := command.ParseRetryPolicy(g.GroupRetryPolicy)
	if err != nil || p.Multiplier != 0 {
		return ""
	} else if slices.Equal(p.Delays, command.DefaultRetryPolicy().Delays) {
		return "default"
	}
	texts := make([]string, len(p.Delays))
	for i, d := range p.Delays {
		texts[i] = quantity.FormatDuration(d)
	}
	return strings.Join(texts, ",")
}

func setRetryDelays(g *group, text string) error {
	if text == "default" {
		return nil
	}
	var delays []time.Duration
	for _, e := range split(text) {
		d, err := quantity.ParseDuration(e)
		if err != nil || d < 0 || d > command.MaxRetryDelay {
			return errors.New("allowed: a list of times from 0s to 12h, or default")
		}
		delays = append(delays, d)
	}
	g.GroupRetryPolicy = command.RetryPolicyText(delays)
	_, err := command.ParseRetryPolicy(g.GroupRetryPolicy)
	return err
}

func retryPolicy(g *group) string {
	var text bytes.Buffer
	if retryDelays(g) == "" {
		_ = json.Compact(&text, g.GroupRetryPolicy) // it has come as JSON
	}
	return text.String()
}

func setRetryPolicy(g *group, text string) error {
	if g.GroupRetryPolicy = json.RawMessage(text); !json.Valid(g.GroupRetryPolicy) {
		return errors.New("allowed: RocketMQ's groupRetryPolicy as JSON, in quotes")
	}
	return nil
}

// ofModes is a field with a part of each of a group's modes.
func ofModes(key string, get func(api.CatalogMode) string, set func(*api.CatalogMode, string) error) field[group] {
	f := field[group]{key: key, shape: byTopic}
	f.get = func(g *group) string {
		var pairs []string
		for _, name := range slices.Sorted(maps.Keys(g.Modes)) {
			if text := get(g.Modes[name]); text != "" {
				pairs = append(pairs, name+"="+text)
			}
		}
		return strings.Join(pairs, ",")
	}
	f.set = func(g *group, pair string) error {
		name, text, _ := strings.Cut(pair, "=")
		m := g.Modes[name]
		if err := cmp.Or(checkName(name, record.MaxTopicLen, false), set(&m, text)); err != nil {
			return err
		}
		if g.Modes == nil {
			g.Modes = map[string]api.CatalogMode{}
		}
		g.Modes[name] = m
		return nil
	}
	return f
}

var size = codec[int64]{quantity.FormatSize, func(text string) (int64, error) {
	n, err := quantity.ParseSize(text)
	if err != nil {
		return 0, errors.New("allowed: a size such as 500MiB, or 0 for no limit")
	}
	return n, nil
}}

var quotas = &kind[quota]{
	noun:    "quota",
	section: "quotas",
	name:    func(q *quota) string { return q.Name },
	fresh:   func(name string) (quota, error) { return quota{Name: name}, quota{Name: name, MaxQueues: 1}.Check() },
	fields: []field[quota]{
		plain("max-stored", size, func(q *quota) *int64 { return &q.MaxStored }),
		plain("max-send-rate", size, func(q *quota) *int64 { return &q.MaxSendRate }),
		plain("max-queues", number[int64](0, math.MaxInt64), func(q *quota) *int64 { return &q.MaxQueues }),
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
	fields: []field[permission]{
		resource("topic", "Topic:").without("group", "cluster", "resource"),
		resource("group", "Group:").without("cluster", "resource"),
		resource("cluster", "Cluster:").without("resource"),
		resource("resource", ""),
		actions("allow").without("deny"),
		actions("deny").without("additive"),
		plain("source", codec[[]string]{sortedText, func(text string) ([]string, error) {
			if len(split(text)) == 0 {
				return nil, errors.New("allowed: at least one address or range; without this key, all may connect")
			}
			return split(text), checkPermission(permission{Sources: split(text)})
		}}, func(p *permission) *[]string { return &p.Sources }).shaped(list),
		plain("default", truth, func(p *permission) *bool { return &p.Default }),
		{
			key: "additive",
			get: func(p *permission) string { return strconv.FormatBool(p.Decision == "allow" && !p.Exclusive) },
			set: func(p *permission, text string) error {
				adds, err := truth.parse(text)
				p.Exclusive = !adds
				return err
			},
		},
	},
}

func resource(key, prefix string) field[permission] {
	return field[permission]{
		key: key,
		get: func(p *permission) string {
			name, ok := strings.CutPrefix(p.Resource, prefix)
			return textIf(ok && (prefix != "" || !strings.Contains(name, ":")), name)
		},
		set: func(p *permission, text string) error {
			p.Resource = prefix + text
			return checkPermission(permission{Resource: p.Resource})
		},
	}
}

func actions(decision string) field[permission] {
	return field[permission]{
		key:   decision,
		shape: list,
		get:   func(p *permission) string { return textIf(p.Decision == decision, sortedText(p.Actions)) },
		set: func(p *permission, text string) error {
			p.Decision, p.Actions = decision, append([]string{}, split(text)...)
			return checkPermission(permission{Actions: p.Actions})
		},
	}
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
