package api

import (
	"fmt"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/auth/action"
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
	Code:     9163,
	Name:     "CHANGE_CATALOG",
	ServedBy: Leader,
	For:      Users,
	Needs:    catalogChangeNeeds,
	Changes:  true,
	Audit:    namesInCatalog,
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
	command.TopicConfig
	MessageType string        `json:"messageType,omitempty"`
	DedupWindow time.Duration `json:"dedupWindow,omitempty"`
	Retention   time.Duration `json:"retention,omitempty"`
	// Standby is "true", "false", or "" for the cluster's choice.
	Standby string `json:"standby,omitempty"`
	// State is that of the answering broker group's share. Only ChangeShare changes it.
	State command.ShareState `json:"state,omitempty"`
	// Used says that the share has ever had a message. It is set only in a cluster of several broker groups.
	Used bool `json:"used,omitempty"`
	// On names the broker groups in which it takes sends, with commas, and Holders all that have a share. Differs says
	// that the shares are not alike. Only tools set them, and only in a cluster of several groups.
	On      string `json:"-"`
	Holders string `json:"-"`
	Differs bool   `json:"-"`
	// AsMade says that it is a group's topic with the settings that the broker has given it. An export leaves it out.
	AsMade bool `json:"asMade,omitempty"`
	// Reorder says in a change that Order counts. That needs a permission of its own.
	Reorder bool `json:"reorder,omitempty"`
}

// CatalogGroup is a consumer group of a Catalog.
type CatalogGroup struct {
	command.GroupConfig
	command.GroupExtensions
	// Modes has the modes that were set, by topic.
	Modes map[string]CatalogMode `json:"modes,omitempty"`
	// Differs is as in CatalogTopic.
	Differs bool `json:"-"`
}

// CatalogMode says how the consumers of a group consume a topic if they ask the broker for their queues.
type CatalogMode struct {
	Pop   bool  `json:"pop"`
	Share int32 `json:"share,omitempty"`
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
}

// CatalogRefusal says why a topic or a group of a CatalogChange is refused. The answer to both requests is a list of
// these. Unless it is empty, nothing was changed.
type CatalogRefusal struct {
	Topic  string `json:"topic,omitempty"`
	Group  string `json:"group,omitempty"`
	Reason string `json:"reason"`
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
		for topic := range g.Modes {
			p.Group([]byte(g.GroupName), action.Update)
			p.Topic([]byte(topic), action.Describe)
		}
	}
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
		if t.Retention != 0 && more == 0 {
			b.WriteString("retention=" + t.Retention.String() + " ")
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
