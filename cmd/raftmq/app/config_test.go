package app

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode"

	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/store"
	"raftmq/commitlog/store/storetest"
	"raftmq/transport/keys"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var update = flag.Bool("update", false, "write docs/reference/settings.md and docs/reference/metrics.md")

// parse runs the server command's way from arguments to a configuration.
func parse(t *testing.T, args ...string) (config.Node, error) {
	t.Helper()
	var c config.Node
	l := newLoader()
	cmd := &cobra.Command{Use: "server", SilenceErrors: true, SilenceUsage: true, Args: l.Args}
	cmd.RunE = func(*cobra.Command, []string) error { return l.Load(&c) }
	l.Register(cmd)
	cmd.SetArgs(append([]string{}, args...))
	err := cmd.Execute()
	return c, err
}

// base are flags that make every address local, so that a test does not depend on the machine.
var base = []string{"--node-id", "n1", "--client-address", "127.0.0.1:9876", "--raft-address", "127.0.0.1:9877",
	"--gossip-address", "127.0.0.1:9878", "--http-address", "127.0.0.1:9879"}

// TestEveryFieldIsInTheTable: what a node is configured with can be typed, and what is typed reaches the node.
func TestEveryFieldIsInTheTable(t *testing.T) {
	fields := map[string]bool{}
	for f := range reflect.TypeFor[config.Node]().Fields() {
		fields[strings.ToLower(f.Name)] = f.IsExported() &&
			!slices.Contains([]string{"Now", "Settings", "Diagnostics", "Keys", "BackupKeepGiven"}, f.Name)
	}
	rocketMQ := map[string]bool{}
	for s := range table.All() {
		name := strings.ReplaceAll(s.Name, "-", "")
		if !fields[name] && !s.Obsolete {
			t.Errorf("setting %s has no field of its name, or there are two", s.Name)
		}
		delete(fields, name)
		if s.RocketMQ != "" && rocketMQ[s.RocketMQ] {
			t.Errorf("two settings are RocketMQ's %s", s.RocketMQ)
		}
		rocketMQ[s.RocketMQ] = true
		if s.Help == "" || !unicode.IsUpper(rune(s.Help[0])) || strings.HasSuffix(s.Help, ".") {
			t.Errorf("%s: help text %q", s.Name, s.Help)
		}
	}
	for name, wanted := range fields {
		if wanted {
			t.Errorf("field %s has no setting", name)
		}
	}
}

// settingsPage is docs/reference/settings.md.
func settingsPage() string {
	return `<!-- Written by go test ./cmd/raftmq/app -run TestSettingsPage -update; change cmd/raftmq/app/*_settings.go instead. -->

# Settings of the server

Each setting can be given as a flag (` + "`--node-id n1`" + `), in the environment (` + "`RAFTMQ_NODE_ID=n1`" +
		`), or in the YAML
file that ` + "`--config`" + ` names (` + "`node-id: n1`" +
		`). If several of them have a value, the first in this order applies.
` + "`raftmq server --check`" + ` prints the value of each setting and where it comes from, and starts nothing.
The file may also be [RocketMQ's broker.conf](../getting-started/broker-conf.md).
A value that was [set for the running cluster](../operations/configuration.md) overrides all of them.
A change needs a restart of the node, unless its setting says otherwise.

| kind of value | spellings |
|---|---|
| size | bytes, or a number with KiB, MiB or GiB. K, KB and Ki mean the same: all units are powers of 1024 |
| duration | numbers with the units ms, s, m, h, d or w: ` + "`90s`, `1d12h`" + `. A number without a unit is refused |
| true or false | also yes and no, on and off, 1 and 0 |
| list | separated by commas, semicolons or blanks; in the file a YAML list, too |

Words may be in small or capital letters. In the file, text stays as it is written: ` + "`node-id: 007`" +
		` is the name 007.
` + table.Page()
}

// TestSettingsPage holds that docs/reference/settings.md is what the table says.
func TestSettingsPage(t *testing.T) {
	path := filepath.Join("..", "..", "..", "docs", "reference", "settings.md")
	want := settingsPage()
	if *update {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("docs/reference/settings.md is out of date (%v): run go test ./cmd/raftmq/app -run TestSettingsPage -update", err)
	}
}

func TestHelpTextsAreWhole(t *testing.T) {
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		if cmd.Short == "" || !unicode.IsUpper(rune(cmd.Short[0])) || strings.HasSuffix(cmd.Short, ".") {
			t.Errorf("%s: short text %q", cmd.CommandPath(), cmd.Short)
		}
		if cmd.RunE != nil && !cmd.HasSubCommands() && cmd.Name() != "version" && cmd.Example == "" {
			t.Errorf("%s has no example", cmd.CommandPath())
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Usage == "" {
				t.Errorf("%s --%s has no text", cmd.CommandPath(), f.Name)
			}
		})
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(NewRoot())
}

func TestConfigDefaults(t *testing.T) {
	c, err := parse(t, base...)
	if err != nil {
		t.Fatal(err)
	}
	want := config.Node{
		NodeID: "n1", ClusterName: "DefaultCluster", BrokerName: "raftmq-a", DataDir: c.DataDir,
		ClientAddress: "127.0.0.1:9876", RaftAddress: "127.0.0.1:9877", GossipAddress: "127.0.0.1:9878",
		HTTPAddress: "127.0.0.1:9879", ClientAdvertise: "127.0.0.1:9876", MessageIDAddress: "127.0.0.1:9876",
		Console:           true,
		VipChannelAddress: config.Auto, TLSMode: keys.Disabled, PeerTLSMode: keys.Disabled,
		TLSClientAuth:  keys.ClientAuthNone,
		AccessControl:  "disabled",
		StandbyAddress: config.Auto,
		StandbyNames:   config.Auto,
		RaftAdvertise:  "127.0.0.1:9877", GossipAdvertise: "127.0.0.1:9878", HTTPAdvertise: "127.0.0.1:9879",
		FlushDiskType: "ASYNC_FLUSH", MappedFileSizeCommitLog: 1 << 30, MappedFileSizeConsumeQueue: 6_000_000,
		MaxMappedSegments: 128, TransientStorePoolSize: 5, FlushIntervalCommitLog: 500 * time.Millisecond,
		FlushCommitLogLeastPages: 4, FlushCommitLogThoroughInterval: 10 * time.Second,
		SyncFlushTimeout: 5 * time.Second, OSPageCacheBusyTimeout: time.Second,
		CommitIntervalCommitLog: 200 * time.Millisecond, CommitCommitLogLeastPages: 4,
		CommitCommitLogThoroughInterval: 200 * time.Millisecond, AccessMessageInMemoryMaxRatio: 40,
		MaxTransferBytesOnMessageInMemory: 262144, MaxTransferCountOnMessageInMemory: 32,
		MaxTransferBytesOnMessageInDisk: 65536, MaxTransferCountOnMessageInDisk: 8,
		MessageIndexEnable: true, MaxHashSlotNum: 5_000_000, MaxIndexNum: 20_000_000,
		PageCacheReuse:   "auto",
		PaceBacklogReads: true,
		FileReservedTime: 72 * time.Hour, CleanResourceInterval: 10 * time.Second, DeleteWhen: "04",
		DiskMaxUsedSpaceRatio: 75, DiskSpaceCleanForciblyRatio: 85, CleanFileForciblyEnable: true,
		BucketRegion: "us-east-1", BackupInterval: 10 * time.Second, BackupKeep: 7 * 24 * time.Hour,
		DiskSpaceWarningLevelRatio: 90, RaftLogStore: "wal", RaftHeartbeatTimeout: 800 * time.Millisecond,
		RaftElectionTimeout: 800 * time.Millisecond, DiskStallTimeout: 5 * time.Second, ScrubRate: 16 << 20,
		ReplicaCheckInterval: time.Minute, RejoinWait: time.Minute, RaftSnapshotBytes: 128 << 20,
		RaftTrailingBytes: 128 << 20, GatherSenders: true, CompressReplication: true,
		MaxMessageSize: 4 << 20, HoldWrites: time.Second,
		AutoCreateTopic: true, AutoCreateGroup: true, DefaultTopicQueues: 8,
		MessageDelayLevel:  "1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h",
		TransactionTimeout: 6 * time.Second, TransactionCheckInterval: time.Minute, TransactionCheckMax: 15,
		LogLevel: "info", LogFormat: "text", MetricsMaxSeries: 20_000, TimerMaxDiskPercent: 25, TimerSlack: true,
		ExternalAddress: config.Off, ExternalStandbyAddress: config.Off,
		Settings: c.Settings,
	}
	if !reflect.DeepEqual(c, want) {
		t.Errorf("got  %+v\nwant %+v", c, want)
	}
	if !filepath.IsAbs(c.DataDir) || filepath.Base(c.DataDir) != "raftmq-data" {
		t.Errorf("data dir %q", c.DataDir)
	}
}

func TestConfigRefusals(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"--node-id=":                           `--node-id "": allowed: 1 to 64 letters`,
		"--node-id=n/1":                        `--node-id "n/1": allowed: 1 to 64 letters`,
		"--cluster-name=a%b":                   `--cluster-name "a%b": allowed: 1 to 64 letters`,
		"--cluster-name=TBW102":                `--cluster-name "TBW102" is the name of a system topic`,
		"--broker-name=DefaultCluster":         `contradicts --cluster-name DefaultCluster`,
		"--data-dir=":                          `--data-dir "": allowed: a folder`,
		"--data-dir=~/raftmq":                  "write the whole path",
		"--data-dir=" + file:                   "is a file",
		"--log-level=loud":                     `--log-level "loud": allowed: trace, debug, info, warn, error`,
		"--log-format=xml":                     "allowed: text, json",
		"--client-address=9876":                `--client-address "9876" is not a host:port; allowed: host:port`,
		"--client-address=127.0.0.1:0":         "has no port from 1 to 65535",
		"--client-address=127.0.0.1:http":      "has no port from 1 to 65535",
		"--http-address=:9876":                 `--http-address ":9876" contradicts --client-address 127.0.0.1:9876`,
		"--raft-address=127.0.0.1:9876":        `contradicts --client-address`,
		"--vip-channel-address=on":             `--vip-channel-address "on" is not a host:port; allowed: auto, off or`,
		"--vip-channel-address=:9878":          "contradicts --gossip-address 127.0.0.1:9878",
		"--advertise-host=0.0.0.0":             "that others can reach",
		"--advertise-host=10.0.0.256":          "that others can reach",
		"--advertise-host=a,b":                 "that others can reach",
		"--client-advertise=0.0.0.0:9876":      "that others can reach",
		"--client-advertise=[::]:9876":         "that others can reach",
		"--client-advertise=:9876":             "that others can reach",
		"--client-advertise=[fe80::1%e]:1":     "has a zone",
		"--client-advertise=10.0.0.1":          "that others can reach",
		"--message-id-address=broker:9876":     `--message-id-address "broker:9876": allowed: an IP address and port`,
		"--raft-advertise=127.0.0.1:9876":      "contradicts --client-advertise 127.0.0.1:9876",
		"--join=n2":                            `--join "n2": "n2" is not a host:port; allowed: addresses host:port`,
		"--join=127.0.0.1:1,127.0.0.1:x":       `"127.0.0.1:x" has no port`,
		"--bootstrap-expect=10":                `--bootstrap-expect "10": allowed: 0 to 9`,
		"--bootstrap-expect=three":             "is not a whole number; allowed: 0 to 9",
		"--bootstrap-expect=1 --join=a:1":      `--bootstrap-expect "1" contradicts --join a:1`,
		"--dead-server-timeout=1s":             "allowed: 10s to 365d, or 0: never",
		"--flush-disk-type=never":              "allowed: ASYNC_FLUSH, SYNC_FLUSH",
		"--mapped-file-size-commit-log=32KiB":  `allowed: 64KiB to below 2GiB`,
		"--mapped-file-size-commit-log=100000": "a multiple of 4KiB",
		"--mapped-file-size-commit-log=2GiB":   `allowed: 64KiB to below 2GiB`,
		"--flush-interval-commit-log=2m":       "allowed: 1ms to 1m",
		"--max-message-size=20MiB":             "allowed: 1KiB to 7MiB",
		"--file-reserved-time=72":              "72s, 72m, 72h or 72d",
		"--delete-when=24":                     `"24" is not an hour of the day`,
		"--disk-max-used-space-ratio=96":       "allowed: 10 to 95",
		"--disk-space-warning-level-ratio=80":  "contradicts --disk-space-clean-forcibly-ratio 85",
		"--raft-heartbeat-timeout=2s " +
			"--raft-election-timeout=1s": `--raft-election-timeout "1s" contradicts --raft-heartbeat-timeout 2s`,
		"--raft-heartbeat-timeout=2s": `--raft-election-timeout "800ms" contradicts --raft-heartbeat-timeout 2s`,
		"--leader-address=:9876":      "allowed: host:port as clients reach it",
		"--hold-writes=5s":            "allowed: 0s to 2.5s",
		"--message-delay-level=2w":    "level 1",
		"--auto-create-topic=maybe":   "is neither true nor false; allowed: true or false",
		"--listenPort=10911":          "RocketMQ's listenPort is --client-address here",
		"--boostrap-expect 3":         "there is no flag --boostrap-expect: did you mean --bootstrap-expect?",
		"surplus":                     `takes no argument, only flags: "surplus"`,

		"--transient-store-pool-enable --flush-disk-type=SYNC_FLUSH": "contradicts --flush-disk-type SYNC_FLUSH",
		"--max-transfer-bytes-on-message-in-memory=9MiB":             "allowed: 1 to 8MiB",
		"--max-message-size=4MiB --mapped-file-size-commit-log=1MiB": "contradicts --mapped-file-size-commit-log 1MiB",
		"--unsafe-raft-sync-interval=1s --raft-log-store=bolt":       "contradicts --raft-log-store bolt",
	} {
		_, err := parse(t, append(slices.Clone(base), strings.Fields(args)...)...)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s\n%v\nwant %s", args, err, want)
		}
	}
}

func TestConfigAccepts(t *testing.T) {
	for args, check := range map[string]func(c *config.Node) bool{
		"--mapped-file-size-commit-log=64KiB": func(c *config.Node) bool {
			return c.MappedFileSizeCommitLog == 65536 && c.MaxMessageSize == 31<<10
		},
		"--mapped-file-size-commit-log=1G": func(c *config.Node) bool { return c.MappedFileSizeCommitLog == 1<<30 },
		"--join=127.0.0.1:1,127.0.0.1:2 --join=[::1]:3;": func(c *config.Node) bool {
			return slices.Equal(c.Join, []string{"127.0.0.1:1", "127.0.0.1:2", "[::1]:3"})
		},
		"--advertise-host=10.1.2.3": func(c *config.Node) bool {
			return c.ClientAdvertise == "10.1.2.3:9876" && c.HTTPAdvertise == "10.1.2.3:9879" &&
				c.MessageIDAddress == "10.1.2.3:9876" && c.GossipAdvertise == "10.1.2.3:9878"
		},
		"--advertise-host=2001:db8::1 --client-advertise=10.1.2.3:80": func(c *config.Node) bool {
			return c.ClientAdvertise == "10.1.2.3:80" && c.RaftAdvertise == "[2001:db8::1]:9877"
		},
		// Clients and peers take names; message ids and gossip get an IP address. This name resolves nowhere.
		"--advertise-host=broker-0.mq.invalid --message-id-address=10.1.2.3:9876": func(c *config.Node) bool {
			return c.ClientAdvertise == "broker-0.mq.invalid:9876" && c.RaftAdvertise == "broker-0.mq.invalid:9877" &&
				c.MessageIDAddress == "10.1.2.3:9876" && c.GossipAdvertise == "127.0.0.1:9878"
		},
		"--client-advertise=localhost:80": func(c *config.Node) bool {
			return c.ClientAdvertise == "localhost:80" &&
				(c.MessageIDAddress == "127.0.0.1:80" || c.MessageIDAddress == "[::1]:80")
		},
		"--raft-advertise=mq_1:1 --http-advertise=mq-0.svc.local.:2 --leader-address=": func(c *config.Node) bool {
			return c.RaftAdvertise == "mq_1:1" && c.HTTPAdvertise == "mq-0.svc.local.:2" && c.LeaderAddress == ""
		},
		"--client-address=[::1]:9876": func(c *config.Node) bool { return c.ClientAdvertise == "[::1]:9876" },
		// The same port of another interface is another listener.
		"--raft-address=127.0.0.2:9876": func(c *config.Node) bool {
			return c.RaftAdvertise == "127.0.0.2:9876"
		},
		"--bootstrap-expect=3 --join=a:1":      func(c *config.Node) bool { return c.BootstrapExpect == 3 },
		"--enable-consume-queue-ext":           func(*config.Node) bool { return true }, // released, without effect
		"--enable-consume-queue-ext=false":     func(*config.Node) bool { return true },
		"--file-reserved-time=1d12h":           func(c *config.Node) bool { return c.FileReservedTime == 36*time.Hour },
		"--delete-when=4,16":                   func(c *config.Node) bool { return c.DeleteWhen == "04;16" },
		"--log-level=WARNING":                  func(c *config.Node) bool { return c.LogLevel == "warn" },
		"--message-delay-level=1s,5s":          func(c *config.Node) bool { return c.MessageDelayLevel == "1s 5s" },
		"--disk-space-warning-level-ratio=95%": func(c *config.Node) bool { return c.DiskSpaceWarningLevelRatio == 95 },
		"--flush-disk-type=sync_flush --raft-log-store=bolt --hold-writes=0 --auto-create-topic=no": func(
			c *config.Node) bool {
			return c.FlushDiskType == config.SyncFlush && c.RaftLogStore == "bolt" && c.HoldWrites == 0 &&
				!c.AutoCreateTopic
		},
	} {
		c, err := parse(t, append(slices.Clone(base), strings.Fields(args)...)...)
		if err != nil || !check(&c) {
			t.Errorf("%s: %v, %+v", args, err, c)
		}
	}
}

// TestFolderNamedTilde: a node that was started with ~/data in its file has its data below a folder ~.
func TestFolderNamedTilde(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.MkdirAll("~/data", 0o755); err != nil {
		t.Fatal(err)
	}
	if c, err := parse(t, "--data-dir=~/data"); err != nil || !strings.HasSuffix(c.DataDir, "/~/data") {
		t.Errorf("%s, %v", c.DataDir, err)
	}
}

func TestAdvertiseOfAWildcardListener(t *testing.T) {
	c, err := parse(t)
	if err == nil {
		_, err = setting.IPAddress(c.ClientAdvertise)
	}
	if err != nil || !strings.HasSuffix(c.ClientAdvertise, ":9876") || c.MessageIDAddress != c.ClientAdvertise {
		t.Errorf("0.0.0.0:9876 is advertised as %q: %v", c.ClientAdvertise, err)
	}
}

// TestUnknownListenHost: one message names the place where a host was typed that has no address.
func TestUnknownListenHost(t *testing.T) {
	const unknown = "a..b:1234" // not even looked up
	for _, flags := range [][]string{nil, {"--advertise-host=n1"}} {
		for _, name := range []string{"client-address", "gossip-address"} {
			file := clitest.SettingsFile(t, name+": "+unknown+"\n")
			variable := setting.EnvName("RAFTMQ", name)
			for want, args := range map[string][]string{
				"--" + name:                        {"--" + name, unknown},
				file + " line 1: " + name:          {"--config", file},
				"environment variable " + variable: {"--log-level=info"},
			} {
				if strings.HasPrefix(want, "environment") {
					t.Setenv(variable, unknown)
				}
				_, err := parse(t, append(args, flags...)...)
				os.Unsetenv(variable)
				if err == nil || !strings.HasPrefix(err.Error(), want+` "a..b:1234": `) ||
					strings.Contains(err.Error(), "\n") {
					t.Errorf("%v\nwant %s", err, want)
				}
			}
		}
	}
}

func TestConfigSources(t *testing.T) {
	file := clitest.SettingsFile(t, `
node-id: 007
cluster-name: from-file
broker-name: from-file-b
join: [127.0.0.1:1, "127.0.0.1:2"]
bootstrap-expect: 3
mapped-file-size-commit-log: 64MiB
max-message-size: 1048576
auto-create-topic: false
hold-writes: 250ms
`)
	t.Setenv("RAFTMQ_CLUSTER_NAME", "from-env")
	t.Setenv("RAFTMQ_BROKER_NAME", "from-env-b")
	t.Setenv("RAFTMQ_RAFT_LOG_STORE", "bolt")
	c, err := parse(t, "--config", file, "--broker-name", "from-flag")
	if err != nil {
		t.Fatal(err)
	}
	if c.NodeID != "007" || c.ClusterName != "from-env" || c.BrokerName != "from-flag" || c.RaftLogStore != "bolt" {
		t.Errorf("precedence: %+v", c)
	}
	if len(c.Join) != 2 || c.Join[1] != "127.0.0.1:2" || c.BootstrapExpect != 3 ||
		c.MappedFileSizeCommitLog != 64<<20 ||
		c.MaxMessageSize != 1<<20 || c.AutoCreateTopic || c.HoldWrites != 250*time.Millisecond {
		t.Errorf("values of the file: %+v", c)
	}

	t.Setenv("RAFTMQ_JOIN", "127.0.0.1:7,127.0.0.1:8")
	t.Setenv("RAFTMQ_CONFIG", file)
	if c, err = parse(t); err != nil || len(c.Join) != 2 || c.Join[0] != "127.0.0.1:7" || c.NodeID != "007" {
		t.Errorf("join from the environment, file from RAFTMQ_CONFIG: %q, %q, %v", c.Join, c.NodeID, err)
	}
	t.Setenv("RAFTMQ_CONFIG", "/no/such/file.yaml")
	if _, err = parse(t); err == nil ||
		!strings.Contains(err.Error(), `environment variable RAFTMQ_CONFIG "/no/such/file.yaml"`) {
		t.Errorf("missing file: %v", err)
	}
}

// TestServerCheck: the command prints what a node would run with, and starts none.
func TestServerCheck(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	t.Setenv("RAFTMQ_HOLD_WRITES", "2s")
	file := clitest.SettingsFile(t, "file-reserved-time: 1w\nbootstrap-expect: 1\n")
	root := NewRoot()
	var out strings.Builder
	root.SetOut(&out)
	root.SetArgs(append([]string{"server", "--check", "--json", "--config", file, "--data-dir", dir}, base...))
	if err := root.Execute(); err != nil {
		t.Fatal(err)
	}
	var list []setting.Effective
	if err := json.Unmarshal([]byte(out.String()), &list); err != nil {
		t.Fatalf("%v\n%s", err, out.String())
	}
	got := map[string]setting.Effective{}
	for _, e := range list {
		got[e.Name] = e
	}
	for name, want := range map[string]setting.Effective{
		"data-dir": {Value: dir, Source: setting.Source{Kind: setting.FromFlag, Key: "data-dir"}},
		"hold-writes": {
			Value:  "2s",
			Source: setting.Source{Kind: setting.FromEnvironment, Key: "RAFTMQ_HOLD_WRITES"},
		},
		"file-reserved-time": {
			Value:  "7d",
			Source: setting.Source{Kind: setting.FromFile, Key: "file-reserved-time", File: file, Line: 1},
		},
		"scrub-rate":     {Value: "16MiB", Source: setting.Source{Kind: setting.FromDefault}},
		"raft-advertise": {Value: "127.0.0.1:9877", Source: setting.Source{Kind: setting.Derived}},
	} {
		want.Name = name
		if got[name] != want {
			t.Errorf("%+v, want %+v", got[name], want)
		}
	}
	if _, err := os.Stat(dir); err == nil {
		t.Error("the data folder was made")
	}
}

// TestAllErrorsAtOnce: nothing that is wrong waits for the next start, and nothing is said that
// follows from another error.
func TestAllErrorsAtOnce(t *testing.T) {
	for text, want := range map[string]int{
		"log-level: loud\nhold-writes: 9s\n":       3, // and there is no node to join
		"log-level: loud\njoni: a:1\n":             2,
		"log-level: loud\njoin:\n":                 2,
		"bootstrap-expect: many\nhold-writes: x\n": 2,
	} {
		root := NewRoot()
		root.SetArgs(append([]string{"server", "--check", "--config", clitest.SettingsFile(t, text), "--data-dir",
			t.TempDir()},
			base...))
		err := root.Execute()
		// An indented line continues the error before it.
		if err == nil || strings.Count(err.Error(), "\n")-strings.Count(err.Error(), "\n  ")+1 != want {
			t.Errorf("%q: %v\nwant %d lines", text, err, want)
		}
	}
}

// TestUnreadFile: what a file that could not be read may set is not called missing or wrong.
func TestUnreadFile(t *testing.T) {
	noYAML := clitest.SettingsFile(t, "node-id n1\nbootstrap-expect: 1\n")
	for _, file := range []string{noYAML, t.TempDir(), filepath.Join(t.TempDir(), "missing.yaml")} {
		for flag, want := range map[string]int{"--hold-writes=1s": 1, "--hold-writes=9s": 2} {
			root := NewRoot()
			root.SetArgs(append([]string{"server", "--check", "--config", file, "--data-dir", t.TempDir(), flag},
				base...))
			if err := root.Execute(); err == nil || strings.Count(err.Error(), "\n")+1 != want ||
				strings.Contains(err.Error(), "--bootstrap-expect") {
				t.Errorf("%s, %s: %v\nwant %d lines", file, flag, err, want)
			}
		}
	}
}

func TestCheckOrigin(t *testing.T) {
	empty, full := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(full, "identity"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name string
		c    config.Node
		ok   bool
	}{
		{"nothing to go by", config.Node{DataDir: empty}, false},
		{"no folder", config.Node{DataDir: filepath.Join(empty, "missing")}, false},
		{"data", config.Node{DataDir: full}, true},
		{"bootstrap", config.Node{DataDir: empty, BootstrapExpect: 1}, true},
		{"join", config.Node{DataDir: empty, Join: []string{"127.0.0.1:1"}}, true},
	} {
		if err := checkOrigin(newLoader(), &test.c); (err == nil) != test.ok {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}

// TestStoreTakesSettingsAsTheyAre: other packages' tests run with a server's defaults, and a 0 reaches the store as 0.
func TestStoreTakesSettingsAsTheyAre(t *testing.T) {
	c, err := parse(t, "--page-cache-reuse=off")
	want := storetest.Complete(store.Config{Dir: c.Dir().Store(), MessageIndexEnable: true})
	if got := c.Store(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("a server has %+v (%v), tests have %+v", got, err, want)
	}
	c, err = parse(t, "--page-cache-reuse=on", "--scrub-rate=0", "--flush-commit-log-least-pages=0",
		"--commit-commit-log-least-pages=0", "--access-message-in-memory-max-ratio=0")
	want.KeepCached, want.ScrubRate, want.FlushLeastPages, want.CommitLeastPages, want.HotBytes = 64<<20, 0, 0, 0, 0
	if got := c.Store(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("with zeros a server has %+v (%v), want %+v", got, err, want)
	}
}
