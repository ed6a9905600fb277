package app

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestRunningSettings: what was changed while the cluster runs counts more than the flags; what
// cannot be is refused with the reason.
func TestRunningSettings(t *testing.T) {
	cfg, err := parse(t, base...)
	if err != nil {
		t.Fatal(err)
	}
	changed := map[string]string{}
	for _, tc := range []struct{ name, value, property, refused string }{
		{"fileReservedTime", "73", "73", ""}, {"fileReservedTime", "30m", "0.5", ""},
		{"deleteWhen", "2,14", "02;14", ""},
		{"diskMaxUsedSpaceRatio", "60", "60", ""}, {"diskSpaceCleanForciblyRatio", "80", "80", ""},
		{"cleanFileForciblyEnable", "False", "false", ""}, {"transactionTimeOut", "3000", "3000", ""},
		{"transactionCheckInterval", "30s", "30000", ""}, {"transactionCheckMax", "3", "3", ""},
		{"transactionCheckMax", "", "", ""},
		{"fileReservedTime", "abc", "", "is not a duration"}, {"deleteWhen", "25", "", "0 to 23"},
		{"diskMaxUsedSpaceRatio", "99", "", "10 to 95"}, {"diskSpaceCleanForciblyRatio", "95", "", "contradicts"},
		{"cleanFileForciblyEnable", "perhaps", "", "true or false"}, {"transactionTimeOut", "-1", "", "allowed"},
		{"transactionCheckMax", "0", "", "allowed: 1 to 1000"},
		{"mappedFileSizeCommitLog", "1", "", "fixed when the cluster"},
		{"autoCreateTopicEnable", "false", "", "fixed when"}, {"flushDiskType", "SYNC_FLUSH", "", "restart the nodes"},
		{"maxMessageSize", "1", "", "restart the nodes"}, {"noSuchKey", "1", "", "no setting noSuchKey"},
	} {
		property, err := table.CheckChange(&cfg, changed, tc.name, tc.value)
		if property != tc.property || (err == nil) != (tc.refused == "") ||
			err != nil && !strings.Contains(err.Error(), tc.refused) {
			t.Errorf("%s=%s: %q, %v, want %q", tc.name, tc.value, property, err, tc.refused)
		}
		if property != "" {
			changed[tc.name] = property
		}
	}
	r := table.Running(&cfg, changed)
	if r.FileReservedTime != 30*time.Minute || r.DeleteWhen != "02;14" || r.DiskMaxUsedSpaceRatio != 60 ||
		r.DiskSpaceCleanForciblyRatio != 80 || r.CleanFileForciblyEnable {
		t.Errorf("%+v", r)
	}
	if r.TransactionTimeout != 3*time.Second || r.TransactionCheckInterval != 30*time.Second ||
		r.TransactionCheckMax != 3 {
		t.Errorf("%+v", r)
	}
	// What another version wrote and this one cannot take is left out, and the rest holds.
	changed["diskMaxUsedSpaceRatio"] = "1000"
	changed["future"] = "1"
	changed["transactionCheckMax"] = "x"
	if r = table.Running(&cfg, changed); r.DiskMaxUsedSpaceRatio != cfg.DiskMaxUsedSpaceRatio ||
		r.DiskSpaceCleanForciblyRatio != 80 || r.TransactionCheckMax != cfg.TransactionCheckMax {
		t.Errorf("%+v", r)
	}
}

// TestProperties: GET_BROKER_CONFIG shows RocketMQ's names with values in RocketMQ's form.
func TestProperties(t *testing.T) {
	cfg, err := parse(t, append([]string{"--data-dir", "/d", "--client-advertise", "mq.example:80"}, base...)...)
	if err != nil {
		t.Fatal(err)
	}
	got := table.Properties(&cfg)
	for name, want := range map[string]string{
		"fileReservedTime": "72", "osPageCacheBusyTimeOutMills": "1000", "mappedFileSizeCommitLog": "1073741824",
		"deleteWhen": "04", "storePathRootDir": "/d/store", "listenPort": "80", "cleanFileForciblyEnable": "true",
		"enableConsumeQueueExt": "false", "flushDiskType": "ASYNC_FLUSH", "transactionTimeOut": "6000",
	} {
		if got[name] != want {
			t.Errorf("%s is %q, want %q", name, got[name], want)
		}
	}
}

// TestVariablesOfTools: what is set for the commands that operators run beside a server is no mistake.
func TestVariablesOfTools(t *testing.T) {
	known := flagVariables(NewRoot())
	for _, name := range []string{"RAFTMQ_NAME_SERVERS", "RAFTMQ_TLS_CA", "RAFTMQ_TIMEOUT"} {
		if !slices.Contains(known, name) {
			t.Errorf("%s is not known", name)
		}
	}
	if slices.Contains(known, "RAFTMQ_TLS_MOOD") {
		t.Error("a mistyped variable is known")
	}
}

func TestExternalSettings(t *testing.T) {
	for want, args := range map[string][]string{
		"name a port to listen on":     {"--external-advertise=mq.example.com:30001"},
		"each needs a port of its own": {"--external-address=:9877"},
		"external-address":             {"--external-standby-address=:9892"},
		"standby names need": {"--external-address=:9886", "--external-standby-address=:9892",
			"--standby-address=off"},
	} {
		if _, err := parse(t, args...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", args, err, want)
		}
	}
}

// TestStandaloneYieldsToACluster: the image's command changes nothing for containers that belong to a cluster.
func TestStandaloneYieldsToACluster(t *testing.T) {
	member := t.TempDir()
	if err := os.WriteFile(filepath.Join(member, "node.json"), []byte(`{"nodeId": "n2"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, arg := range []string{"--join=10.0.0.1:9878", "--bootstrap-expect=1", "--data-dir=" + member} {
		c, err := parse(t, "--standalone", arg)
		if err != nil || c.Standalone || c.AdvertiseHost != "" || c.External().Address != "" {
			t.Errorf("with %s: %+v, %v", arg, c, err)
		}
	}
}
