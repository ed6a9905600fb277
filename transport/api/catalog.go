package api

import (
	"errors"
	"fmt"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/auth/action"
	"raftmq/transport/remoting"
)

// GetCatalog returns the topics and consumer groups that the user may see, with all their settings.
var GetCatalog = declare(Operation[Empty, Catalog]{
	Code:     9162,
	Name:     "CATALOG",
	ServedBy: Leader,
	For:      Users,
})

// ChangeCatalog changes many topics and consumer groups in one Raft entry.
var ChangeCatalog = declare(Operation[CatalogChange, []CatalogRefusal]{
	Code:       9163,
	Name:       "CHANGE_CATALOG",
	Idempotent: true,
	ServedBy:   Leader,
	For:        Users,
	Needs:      catalogChangeNeeds,
	Changes:    true,
	Audit:      namesInCatalog,
	AuditedAs:  releasedRequest,
})

// CheckCatalog says what ChangeCatalog would refuse.
var CheckCatalog = declare(Operation[CatalogChange, []CatalogRefusal]{
	Code:     9164,
	Name:     "CHECK_CATALOG",
	ServedBy: Leader,
	For:      Users,
	Needs:    catalogChangeNeeds,
})

// Catalog has topics and consumer groups with all their settings. As the answer to GetCatalog it has those that
// people have made or changed, as far as the user may see them.
type Catalog struct {
	Topics []CatalogTopic `json:"topics,omitempty"`
	Groups []CatalogGroup `json:"groups,omitempty"`
}

// CatalogTopic is a topic of a Catalog.
type CatalogTopic struct {
	settings.Topic
	// State is that of the answering broker group's share. Only ChangeShare changes it.
	State command.ShareState `json:"state,omitempty"`
	// Used says that the share has ever had a message. It is set only in a cluster of several broker groups.
	Used bool `json:"used,omitempty"`
	// Holders names the broker groups that have a share, with commas. Differs says that the shares are not alike. Only
	// tools set them and On, and only in a cluster of several broker groups.
	Holders string `json:"-"`
	Differs bool   `json:"-"`
	// AsMade says that it is a group's topic with the settings that the broker has given it. An export leaves it out.
	AsMade bool `json:"asMade,omitempty"`
	// Reorder says in a change that Order counts. That needs a permission of its own.
	Reorder bool `json:"reorder,omitempty"`
	// ReleaseQueues turns command.KeepQueuesAttribute off in a change.
	ReleaseQueues bool `json:"releaseQueues,omitempty"`
}

// CatalogGroup is a consumer group of a Catalog.
type CatalogGroup struct {
	settings.Group
	// Differs is as in CatalogTopic.
	Differs bool `json:"-"`
}

// CatalogChange is the body of ChangeCatalog and CheckCatalog. It stores the Catalog's topics and groups
// whole, except for the modes that it does not name.
type CatalogChange struct {
	Catalog
	// DeleteGroups go with their offsets, retries and dead letters.
	DeleteGroups []string `json:"deleteGroups,omitempty"`
	DeleteTopics []string `json:"deleteTopics,omitempty"`
	// Hide allows fewer queues even if messages can no longer be read then.
	Hide bool `json:"hide,omitempty"`
	// Only, unless it is nil, has the keys of the settings that change in a topic that exists. The topic keeps its
	// other settings, so that two changes at the same time do not undo each other (command.LevelNamedSettings). A
	// consumer group is stored whole in any case.
	Only []string `json:"only,omitzero"`
	// FurtherQueues counts the queues that the same command will give the topic in other broker groups. With Only, the
	// change is refused unless the quotas have room for them too.
	FurtherQueues int32 `json:"furtherQueues,omitempty"`
}

// CatalogRefusal says why a topic or a group of a CatalogChange is refused. The answer to both requests is a list of
// these. Unless it is empty, nothing was changed.
type CatalogRefusal struct {
	Topic  string `json:"topic,omitempty"`
	Group  string `json:"group,omitempty"`
	Reason string `json:"reason"`
	// Key names the refused setting, if the reason lies with one. Release 0.4 sends neither Key nor Hides.
	Key string `json:"key,omitempty"`
	// Hides says that CatalogChange.Hide would allow the change.
	Hides bool `json:"hides,omitempty"`
}

// RefusalOf returns the refusal of a topic or of a consumer group for an error.
func RefusalOf(topic, group string, err error) CatalogRefusal {
	return CatalogRefusal{
		Topic:  topic,
		Group:  group,
		Reason: err.Error(),
		Key:    settings.KeyOf(err),
		Hides:  errors.Is(err, settings.ErrHidden),
	}
}

// catalogChangeNeeds asks for the rights of the requests that make each change alone.
func catalogChangeNeeds(p Permissions, in CatalogChange) {
	for _, name := range in.DeleteTopics {
		p.Topic([]byte(name), action.Delete)
	}
	for _, name := range in.DeleteGroups {
		p.Group([]byte(name), action.Delete)
		p.DeletesOwnPart([]byte(record.RetryPrefix + name))
		p.Topic([]byte(record.DLQPrefix+name), action.Delete)
	}
	for _, t := range in.Topics {
		p.Topic([]byte(t.TopicName), action.Create)
		p.SetsRetention(t.TopicName, t.Retention)
		if t.Reorder {
			p.Cluster(action.Update)
		}
	}
	for _, g := range in.Groups {
		p.Group([]byte(g.GroupName), action.Create)
		if g.LiteParent != "" {
			p.Topic([]byte(g.LiteParent), action.Read)
		}
		for topic := range g.Modes {
			p.Group([]byte(g.GroupName), action.Update)
			p.Topic([]byte(topic), action.Describe)
		}
	}
}

// releasedRequest returns the request of RocketMQ with which the commands of release 0.4 made a change, or 0.
func releasedRequest(in CatalogChange) int32 {
	switch {
	case in.Only == nil || len(in.Topics)+len(in.Groups) != 1 || len(in.DeleteTopics)+len(in.DeleteGroups) > 0:
		return 0
	case len(in.Topics) == 1:
		return remoting.RequestUpdateAndCreateTopic
	}
	return remoting.RequestUpdateAndCreateSubscriptionGroup
}

// namesInCatalog lists what a change is about, up to MaxAudited bytes.
func namesInCatalog(in CatalogChange) string {
	var b strings.Builder
	more := 0
	add := func(key, name string) {
		if b.Len() < MaxAudited {
			b.WriteString(key + "=" + Shown([]byte(name)) + " ")
		} else {
			more++
		}
	}
	for _, name := range in.DeleteTopics {
		add("deleted-topic", name)
	}
	for _, name := range in.DeleteGroups {
		add("deleted-group", name)
	}
	for _, t := range in.Topics {
		add("topic", t.TopicName)
		if releasedRequest(in) != 0 {
			fmt.Fprintf(&b, "perm=%d readQueueNums=%d writeQueueNums=%d ", t.Perm, t.ReadQueueNums, t.WriteQueueNums)
		}
		values := settings.OfTopics.Get(&t.Topic, in.Only)
		if t.Retention != 0 && more == 0 {
			values[settings.Retention] = t.Retention.String()
		}
		for _, key := range settings.OfTopics.Keys() {
			if values.Has(key) {
				add(key, values[key])
			}
		}
	}
	for _, g := range in.Groups {
		add("group", g.GroupName)
	}
	if more > 0 {
		fmt.Fprintf(&b, "and %d more", more)
	}
	return strings.TrimSpace(b.String())
}
