// Package layout holds a test only: which package may import which. It names the right room when a line of code is in
// the wrong one.
package layout

import (
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "raftmq"

// everybodys are the packages that all others may import: RocketMQ's names and rules and the form of cluster ids, so
// that nobody copies them, the system calls that differ between operating systems, and the quoting of commands.
var everybodys = []string{"commitlog/record", "commitlog/platform", "commitlog/suggest", "fsm/clusterid"}

// mayImport lists, for each package, what of this module its non-test files may import. A trailing
// /... means everything below.
var mayImport = map[string][]string{
	// the binary: settings and the server's start
	"cmd/raftmq": {"cmd/raftmq/...", "commitlog/keyindex", "commitlog/store", "fsm/command", "fsm/metadata", "fsm/timer",
		"fsm", "fsm/backup/bucket", "transport/admin",
		"fsm/backup", "fsm/datadir", "fsm/raftlog", "fsm/raftnode", "transport/auth", "transport/keys",
		"transport/admin/survey", "transport/remoting", "membership"},
	"cmd/raftmq/config": {"cmd/raftmq/setting", "commitlog/mappedfile", "commitlog/store", "fsm/...",
		"membership/route", "transport/keys", "transport/remoting"},
	// the process: it opens and closes a replica
	"cmd/raftmq/node": {"cmd/raftmq/config", "cmd/raftmq/replica", "commitlog/...", "fsm/datadir", "fsm/raftlog",
		"fsm/raftnode", "membership", "transport/client", "transport/console", "transport/keys",
		"transport/metrics", "transport/operator", "transport/remoting"},
	// builds and connects all parts of a replica
	"cmd/raftmq/replica": {"cmd/raftmq/config", "cmd/raftmq/setting",
		"commitlog/...", "fsm", "fsm/...", "membership", "membership/...",
		"transport", "transport/..."},
	// these four talk to a cluster over its wire
	"cmd/raftmq/tool": {"cmd/raftmq/cli", "cmd/raftmq/result", "cmd/raftmq/setting", "commitlog/record", "fsm/command",
		"transport/admin", "transport/client", "transport/remoting"},
	"cmd/raftmq/applytool": {"cmd/raftmq/cli", "cmd/raftmq/result", "cmd/raftmq/setting", "fsm/catalog", "fsm/command",
		"fsm/metadata", "transport/admin", "transport/auth", "transport/remoting"},
	"cmd/raftmq/benchtool": {"cmd/raftmq/cli", "cmd/raftmq/result", "cmd/raftmq/setting", "transport/admin",
		"transport/client", "transport/remoting", "cmd/raftmq/benchtool/payload"},
	"cmd/raftmq/benchtool/payload": {},
	"cmd/raftmq/accesstool": {"cmd/raftmq/cli", "cmd/raftmq/result", "transport/keys", "cmd/raftmq/setting",
		"fsm/command", "transport/admin", "transport/admin/survey", "transport/auth/plainacl", "transport/client",
		"transport/remoting", "transport/auth/policies"},
	"cmd/raftmq/clustertool": {"fsm/backup/bucket",
		"fsm/backup", "cmd/raftmq/cli", "cmd/raftmq/result", "cmd/raftmq/setting",
		"transport/admin", "commitlog", "fsm/command", "transport/admin/survey", "transport/client",
		"transport/remoting"},
	"cmd/raftmq/restoretool": {"fsm/backup/bucket", "fsm/command",
		"cmd/raftmq/cli", "cmd/raftmq/result", "cmd/raftmq/setting", "commitlog/record",
		"fsm/backup", "fsm/messaging", "fsm/metadata", "fsm/timer", "transport/admin", "transport/remoting"},
	"cmd/raftmq/storetool": {"fsm/datadir", "fsm/pop/inflight",
		"cmd/raftmq/cli", "cmd/raftmq/setting", "commitlog/inspect", "commitlog/record",
		"commitlog/store", "fsm", "fsm/command", "fsm/metadata", "fsm/raftlog", "transport/client",
		"transport/admin/survey", "transport/remoting",
		"cmd/raftmq/result"},
	"cmd/raftmq/cli": {"fsm/backup/bucket",
		"transport/keys", "cmd/raftmq/setting", "fsm/metadata", "transport/client",
		"transport/admin", "transport/admin/survey", "transport/remoting", "transport/tlsconn", "cmd/raftmq/result"},
	"cmd/raftmq/cli/clitest": {},
	"cmd/raftmq/importer": {"fsm/pop/inflight",
		"fsm/backup", "cmd/raftmq/cli", "cmd/raftmq/setting", "commitlog/inspect",
		"commitlog/mappedfile", "commitlog/record",
		"commitlog/store", "fsm", "fsm/command", "fsm/metadata", "fsm/timer", "transport/remoting",
		"cmd/raftmq/result"},
	"cmd/raftmq/result":  {},
	"cmd/raftmq/setting": {"cmd/raftmq/result"},
	// it secures each port
	"transport/keys": {"membership", "transport/auth", "transport/client", "transport/metrics", "transport/raftstream",
		"transport/remoting", "transport/tlsconn"},
	"transport":         {"transport/remoting", "transport/tlsconn", "commitlog/throttle"},
	"transport/tlsconn": {},
	// topic and group settings are sent as they are stored
	"transport/remoting":     {"fsm/command"},
	"transport/operator/api": {"fsm/command", "transport/remoting"},
	"transport/leader": {"transport", "transport/answer", "transport/remoting", "transport/client",
		"fsm/raftnode"},
	"transport/mqadmin": {"fsm/catalog", "fsm/quota", "fsm/retention", "fsm/pop", "fsm/pop/inflight",
		"transport", "transport/answer", "transport/auth", "transport/clientcall", "transport/leader",
		"transport/remoting", "commitlog/store", "fsm/command", "fsm/metadata", "fsm/messaging", "fsm/messaging/stats",
		"membership/clients"},
	"transport/clientcall": {"transport", "transport/answer", "transport/auth", "transport/auth/guard",
		"transport/leader", "transport/remoting", "fsm/metadata", "membership/clients"},
	"transport/broker": {"transport", "transport/answer", "transport/auth", "transport/clientcall", "transport/leader",
		"transport/remoting", "commitlog/store", "fsm/command", "fsm/metadata", "fsm/messaging", "fsm/pop",
		"fsm/pop/inflight", "fsm/raftnode", "fsm/rollback", "membership/clients", "membership/route"},
	// for all protocols, so without transport/remoting
	"transport/auth": {"transport", "fsm/command", "fsm/metadata"},
	"transport/auth/guard": {"fsm/catalog",
		"transport", "transport/answer", "transport/auth", "transport/auth/plainacl",
		"transport/leader", "transport/remoting", "transport/signature", "fsm/command", "fsm/metadata"},
	"transport/auth/policies": {"fsm/command", "transport/auth", "transport/remoting"},
	"commitlog/suggest":       {},
	"transport/auth/plainacl": {"fsm/command", "transport/remoting"},
	"transport/answer":        {"transport", "transport/remoting", "fsm/command", "fsm/messaging", "fsm/metadata"},
	"fsm/messaging/sql92":     {"commitlog/record"},
	// metadata: the name of the schedule topic
	"fsm/messaging/stats": {"fsm/metadata"},
	"transport/usage": {"commitlog/store", "fsm/command", "fsm/messaging", "fsm/metadata",
		"fsm/messaging/stats", "transport/remoting"},
	// KV changes are commands, refused by the tables
	"transport/namesrv": {"transport", "transport/leader", "transport/remoting", "membership/route", "fsm/command",
		"fsm/catalog", "fsm/metadata"},
	// what tools and HTTP pages ask; command: a new group's settings
	"transport/admin": {"transport/compression", "fsm/command", "fsm/timer", "transport/client", "transport/remoting"},
	"transport/grpc": {"fsm/command", "fsm/messaging", "fsm/metadata", "fsm/pop", "fsm/raftnode", "fsm/timer",
		"commitlog/throttle", "membership/clients", "transport", "transport/auth", "transport/clientcall",
		"transport/compression", "transport/leader", "transport/metrics"},
	"transport/directory": {"fsm/quota", "fsm/command", "fsm/metadata", "fsm/pop/inflight", "transport", "transport/answer",
		"transport/client", "transport/leader", "transport/remoting"},
	"transport/compression":  {"transport/remoting"},
	"transport/admin/survey": {"transport/client", "transport/remoting", "transport/tlsconn"},
	"transport/history": {"fsm/messaging/stats", "fsm/raftnode", "transport", "transport/answer", "transport/leader",
		"transport/remoting"},
	"transport/console": {"fsm/command", "transport/auth", "transport/auth/guard",
		"transport/admin", "transport/admin/survey", "transport/client", "transport/metrics",
		"transport/remoting"},
	"transport/client":     {"transport/remoting", "transport/signature", "transport/tlsconn"},
	"transport/published":  {"transport/client", "transport/remoting"},
	"transport/signature":  {"transport/remoting"},
	"transport/raftstream": {"transport/tlsconn"},
	"transport/metrics":    {"transport/tlsconn"},
	// it looks at all parts of a node
	"transport/operator": {"transport/admin/survey",
		"transport/auth", "commitlog/store", "fsm", "fsm/...", "membership", "membership/clients",
		"membership/peers", "transport",
		"transport/broker", "transport/leader", "transport/mqadmin",
		"transport/client", "transport/metrics", "transport/remoting"},
	"fsm/backup": {"commitlog", "commitlog/mappedfile", "commitlog/store", "fsm", "fsm/command",
		"fsm/metadata"},
	"fsm/backup/bucket":            {"fsm/backup"},
	"fsm/backup/bucket/buckettest": {"fsm/backup/bucket"},
	// the Raft log on disk, and the data folder of a replica as a whole
	"fsm/raftlog":   {},
	"fsm/clusterid": {},
	"fsm/datadir": {"commitlog/mappedfile", "commitlog/store", "fsm", "fsm/backup", "fsm/command", "fsm/metadata",
		"fsm/raftlog", "fsm/raftnode"},
	// commitlog/store: its position and append types
	"fsm":         {"fsm/command", "fsm/metadata", "commitlog/record", "commitlog/store"},
	"fsm/command": {},
	// the tables store what commands carry; record: a topic's name
	"fsm/pop":          {"fsm/arrivals", "fsm/command", "fsm/metadata", "fsm/pop/inflight", "commitlog/store"},
	"fsm/pop/inflight": {"fsm/command"},
	"fsm/metadata":     {"fsm/pop/inflight", "fsm/command", "commitlog/record"},
	"fsm/raftnode":     {"fsm/raftlog"},
	// no frame, code, connection or client: nothing of transport and membership
	"fsm/messaging": {"fsm/arrivals", "fsm/rollback", "fsm/quota", "fsm/pop", "fsm/pop/inflight", "fsm/timer",
		"commitlog/store", "commitlog/throttle", "fsm/command", "fsm/messaging/sql92",
		"fsm/messaging/stats", "fsm/metadata", "fsm/raftnode"},
	"fsm/messaging/messagingtest": {"commitlog/store", "fsm", "fsm/command", "fsm/messaging", "fsm/metadata",
		"fsm/raftnode", "scripts/testkit", "commitlog/store/storetest"},
	"fsm/programs":           {},
	"fsm/catalog":            {"fsm/command", "fsm/messaging", "fsm/metadata", "fsm/pop/inflight"},
	"fsm/arrivals":           {},
	"fsm/delay":              {"fsm/arrivals", "fsm/command", "fsm/metadata", "commitlog/record", "commitlog/store"},
	"fsm/quota":              {"fsm/command", "fsm/metadata", "fsm/timer", "commitlog/store"},
	"fsm/rollback":           {"fsm/command", "fsm/metadata"},
	"fsm/timer":              {"fsm/command", "fsm/metadata", "commitlog/store"},
	"fsm/transaction":        {"fsm/arrivals", "fsm/command", "fsm/metadata", "commitlog/record", "commitlog/store"},
	"fsm/retention":          {"fsm/command", "fsm/messaging", "fsm/metadata", "commitlog/record", "commitlog/store"},
	"fsm/audit":              {"fsm", "fsm/command", "fsm/metadata"},
	"commitlog":              {"commitlog/record", "commitlog/mappedfile"},
	"commitlog/record":       {},
	"commitlog/platform":     {},
	"commitlog/golden":       {},
	"commitlog/mappedfile":   {},
	"commitlog/faultfile":    {"commitlog/mappedfile"},
	"commitlog/consumequeue": {"commitlog/mappedfile"},
	"commitlog/keyindex":     {"commitlog/mappedfile"},
	"commitlog/inspect": {"commitlog", "commitlog/record", "commitlog/mappedfile", "commitlog/consumequeue",
		"commitlog/keyindex"},
	"commitlog/dispatch": {"commitlog/record", "commitlog/mappedfile", "commitlog/consumequeue"},
	"commitlog/store": {"commitlog", "commitlog/record", "commitlog/mappedfile", "commitlog/consumequeue",
		"commitlog/keyindex", "commitlog/dispatch", "commitlog/throttle", "flush"},
	"commitlog/store/storetest": {"commitlog/record", "commitlog/store"},
	"commitlog/throttle":        {},
	"flush":                     {},
	"membership":                {},
	"membership/peers":          {"membership", "fsm/metadata", "fsm/raftnode"},
	"membership/route":          {"membership", "fsm/metadata", "fsm/command"},
	"membership/clients":        {},
	// a module of its own, which the server's cannot import
	"jepsen": {"jepsen", "jepsen/...", "scripts/accounted", "transport/admin", "transport/client",
		"transport/remoting"},
	"jepsen/cmd/compare": {"transport/client", "transport/remoting", "commitlog/record", "commitlog/inspect"},
	"scripts/accounted":  {},
	"scripts/formats":    {},
	"scripts/layout":     {},
	"scripts/peers":      {"cmd/raftmq/benchtool/payload", "commitlog/record", "transport/client", "transport/remoting"},
	"scripts/typecheck":  {},
	"scripts/testkit":    {},

	"scripts/testkit/wire":        {"commitlog/record", "scripts/testkit", "transport/client", "transport/remoting"},
	"scripts/testkit/fakecluster": {"transport", "transport/client", "transport/remoting"},
}

// owners of third-party modules: only these packages import them.
var owners = map[string][]string{
	"github.com/edsrzf/mmap-go":        {"commitlog/mappedfile"},
	"github.com/hashicorp/memberlist":  {"membership"},
	"github.com/hashicorp/raft-boltdb": {"fsm/raftlog"},
	"github.com/hashicorp/raft-wal":    {"fsm/raftlog"},
	// cmd/raftmq opens the file snapshot store, transport/operator reads it for backups
	"github.com/hashicorp/raft": {"fsm", "fsm/raftnode", "transport/raftstream", "transport/operator",
		"cmd/raftmq"},
	"github.com/apache/rocketmq-client-":  {"jepsen", "scripts/peers"},
	"github.com/apache/rocketmq-clients/": {"jepsen", "transport/grpc"},
	"google.golang.org/":                  {"jepsen", "transport/grpc"},
	"golang.org/x/sys": {"commitlog/platform", "cmd/raftmq", "jepsen", "scripts/testkit",
		"scripts/peers"},
	"github.com/minio/":      {"fsm/backup/bucket", "jepsen"},
	"github.com/chromedp/":   {"jepsen"},
	"github.com/prometheus/": {"transport/metrics"},
	"github.com/spf13/":      {"cmd/raftmq", "jepsen/cmd/chaos", "scripts/peers"},
	"go.yaml.in/yaml": {"transport/keys", "cmd/raftmq/cli", "cmd/raftmq/setting", "cmd/raftmq/accesstool",
		"cmd/raftmq/applytool", "transport/auth/plainacl", "fsm/backup/bucket"},
}

func TestImports(t *testing.T) {
	root := filepath.Join("..", "..")
	files := 0
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		if d.IsDir() && rel != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata") {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(rel, ".go") || strings.HasSuffix(rel, "_test.go") {
			return nil
		}
		files++
		pkg := filepath.ToSlash(filepath.Dir(rel))
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		for _, imp := range f.Imports {
			name, err := strconv.Unquote(imp.Path.Value)
			if err != nil {
				return err
			}
			checkImport(t, rel, pkg, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if files < 20 {
		t.Fatalf("only %d files were looked at", files)
	}
}

func checkImport(t *testing.T, file, pkg, imported string) {
	t.Helper()
	if inner, ok := strings.CutPrefix(imported, module+"/"); ok {
		if inner == "transport/operator/api" { // Whoever may send a request may know its body.
			inner = "transport/remoting"
		}
		allowed, known := rule(pkg)
		if !known {
			t.Errorf("%s: package %s has no line in the table of packages: which room is it?", file, pkg)
		} else if !slices.Contains(everybodys, inner) && !allows(allowed, inner) {
			t.Errorf("%s: %s may not import %s, only %v", file, pkg, inner, allowed)
		}
		return
	}
	var owned string // the longest prefix that has owners
	for prefix := range owners {
		if strings.HasPrefix(imported, prefix) && len(prefix) > len(owned) {
			owned = prefix
		}
	}
	if owned != "" && !slices.ContainsFunc(owners[owned], func(o string) bool {
		return pkg == o || strings.HasPrefix(pkg, o+"/")
	}) {
		t.Errorf("%s: only %v may import %s", file, owners[owned], imported)
	}
}

func rule(pkg string) ([]string, bool) {
	if r, ok := mayImport[pkg]; ok {
		return r, true
	}
	if strings.HasPrefix(pkg, "jepsen/") {
		return mayImport["jepsen"], true
	}
	return nil, false
}

func allows(allowed []string, imported string) bool {
	return slices.ContainsFunc(allowed, func(a string) bool {
		below, ok := strings.CutSuffix(a, "/...")
		return imported == a || ok && strings.HasPrefix(imported, below+"/")
	})
}
