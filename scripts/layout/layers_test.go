package layout

import (
	"slices"
	"strings"
	"testing"
)

// packages are paths in this module. A trailing /... includes everything below the path.
type packages []string

func (list packages) has(pkg string) bool {
	return slices.ContainsFunc(list, func(pattern string) bool {
		top, tree := strings.CutSuffix(pattern, "/...")
		return pkg == top || tree && strings.HasPrefix(pkg, top+"/")
	})
}

// layers are the top-level folders of the product. Each may import itself and the layers before it.
var layers = []string{"flush", "commitlog", "fsm", "membership", "transport", "cmd"}

var (
	// leaves have the facts that must not be copied. They import nothing of this module, and all packages may use them.
	leaves = packages{"commitlog/record", "commitlog/platform", "commitlog/quantity", "commitlog/suggest",
		"fsm/clusterid", "fsm/phrase", "commitlog/pace", "commitlog/mistake"}
	// tableParts are the packages of which fsm/metadata consists.
	tableParts = packages{"fsm/command", "fsm/pop/inflight", "fsm/settings", "fsm/lite/recent",
		"fsm/lite/subscriptions"}
	// wire has the forms of requests, and clients sends them.
	wire = packages{"transport/remoting", "transport/api", "transport/signature", "transport/tlsconn",
		"transport/compression", "transport/auth/action", "transport/dial"}
	clients = packages{"transport/client", "transport/adminclient/...", "transport/survey", "transport/gateway"}
	// runningParts exist only inside a running node.
	runningParts = packages{"cmd/raftmq/node", "cmd/raftmq/replica", "fsm/raftnode", "membership/...", "transport",
		"transport/broker", "transport/grpc", "transport/leader", "transport/mqadmin", "transport/namesrv",
		"transport/operator/...", "transport/consumergroups", "transport/guest", "transport/failover",
		"transport/prefetch", "transport/tiering"}
	frontEnds = packages{"transport/broker", "transport/grpc", "transport/mqadmin", "transport/namesrv"}
)

// rules narrow what the layers allow. A rule has either only or never.
var rules = []struct {
	of, only, never packages
	reason          string
}{
	{
		of:     append(packages{"fsm/metadata"}, tableParts...),
		only:   tableParts,
		reason: "entries and tables depend on nothing that is local to a node (Deterministic-Apply)",
	},
	{
		of:     packages{"fsm"},
		only:   packages{"commitlog/store", "fsm/command", "fsm/metadata"},
		reason: "Apply knows only entries, tables and the store",
	},
	{
		of:     packages{"fsm/queues"},
		only:   packages{"commitlog/store", "fsm/metadata", "fsm/pop/inflight"},
		reason: "the reader of queues is below all packages that deliver, count or delete messages",
	},
	{
		of:     packages{"fsm/raftlog", "fsm/raftnode"},
		only:   packages{"fsm/raftlog"},
		reason: "Raft does not know what it replicates",
	},
	{
		of:     packages{"membership", "membership/clients"},
		only:   packages{},
		reason: "knowledge of who is there does not depend on replicated state",
	},
	{
		of:     packages{"transport"},
		only:   append(packages{"commitlog/throttle", "commitlog/platform/tcpinfo"}, wire...),
		reason: "connections do not know what their requests mean",
	},
	{
		of:     packages{"membership/...", "transport/..."},
		never:  packages{"flush", "commitlog", "commitlog/mappedfile", "commitlog/consumequeue", "commitlog/keyindex"},
		reason: "the files of a running node are reached through commitlog/store (Views-Are-Counted)",
	},
	{
		of:     frontEnds,
		never:  frontEnds,
		reason: "rules that two protocols share belong in fsm/messaging or fsm/catalog",
	},
	{
		of:     slices.Concat(wire, clients, packages{"transport/console"}),
		never:  append(packages{"commitlog/store", "fsm", "fsm/messaging"}, runningParts...),
		reason: "a client reaches a node only over the wire",
	},
	{
		of: packages{"jepsen/..."},
		only: slices.Concat(wire, clients, packages{"jepsen/...", "scripts/accounted", "commitlog/inspect",
			"scripts/testkit/fakerocketmq"}),
		reason: "these tests see a cluster from outside",
	},
}

// isTestKit reports whether a package exists only for tests and scripts.
func isTestKit(pkg string) bool {
	return strings.HasSuffix(pkg, "test") ||
		packages{"scripts/...", "jepsen/...", "commitlog/faultfile", "commitlog/golden"}.has(pkg)
}

func layerOf(pkg string) int {
	top, _, _ := strings.Cut(pkg, "/")
	return slices.Index(layers, top)
}

// objection says why the source of a package may not import another package of this module, or returns "".
func objection(pkg, imported string) string {
	switch {
	case leaves.has(pkg):
		return "a package that all others may import imports none of them"
	case leaves.has(imported):
		return ""
	case isTestKit(pkg):
	case isTestKit(imported):
		return "the product contains no code for tests"
	case layerOf(imported) > layerOf(pkg):
		return "the layers are " + strings.Join(layers, " < ")
	case strings.HasSuffix(pkg, "tool") && runningParts.has(imported):
		return "a command reaches a running node only over the wire"
	}
	for _, r := range rules {
		if r.of.has(pkg) && (r.never.has(imported) || r.only != nil && !r.only.has(imported)) {
			return r.reason
		}
	}
	return ""
}

func TestTheRulesRefuseWrongImports(t *testing.T) {
	for pkg, imported := range map[string]string{
		"commitlog/store":  "fsm/command",
		"commitlog/record": "commitlog/suggest",
		"fsm":              "fsm/messaging",
		"fsm/messaging":    "transport/remoting",
		"fsm/metadata":     "commitlog/store",
		"fsm/pop":          "fsm/messaging/messagingtest",
		"membership":       "fsm/metadata",
		"transport/grpc":   "transport/broker",
		"transport/broker": "commitlog/mappedfile",
		"transport/client": "transport/leader",
		"cmd/raftmq/tool":  "cmd/raftmq/replica",
		"jepsen/nemesis":   "fsm/backup",
		"util":             "fsm",
	} {
		if objection(pkg, imported) == "" {
			t.Errorf("%s may import %s", pkg, imported)
		}
	}
}
