package app

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftmq/cmd/raftmq/cli/clitest"
)

func writeBrokerConf(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "broker.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestBrokerConfIsExplained(t *testing.T) {
	const path = "testdata/broker.conf"
	c, err := parse(t, "--config", path, "--broker-name", "b")
	if err != nil || c.FileReservedTime != 48*time.Hour || c.BrokerName != "b" {
		t.Errorf("%v, %s, %v", c.FileReservedTime, c.BrokerName, err)
	}
	out, log, err := runRaftmq(t, "", "server", "--config", path, "--check")
	for _, want := range []string{path + " line 4", `line=3 reason="Raft elects the leader"`,
		"the nearest setting is client-address", "key=initAuthenticationUser"} {
		if err != nil || !strings.Contains(out+log, want) || strings.Contains(out+log, "hidden") {
			t.Errorf("want %q and no password: %v\n%s%s", want, err, log, out)
		}
	}
}

func TestEssentialLinesOfBrokerConf(t *testing.T) {
	for line, cure := range map[string]string{
		"aclEnable=true":          "--access-control=disabled",
		"bindAddress=127.0.0.1":   "--client-address=127.0.0.1:9876",
		"storePathRootDir=/store": "--data-dir=data",
	} {
		path := writeBrokerConf(t, "authenticationEnabled=false\n"+line)
		flag, _, _ := strings.Cut(cure, "=")
		if _, err := parse(t, "--config", path); err == nil || !strings.Contains(err.Error(), flag) {
			t.Errorf("%s: %v, want %s named", line, err, flag)
		}
		if _, log, err := runRaftmq(t, "", "config", "convert", path); err != nil || !strings.Contains(log, flag) {
			t.Errorf("config convert of %s: %v, want a warning that names %s: %s", line, err, flag, log)
		}
		if _, err := parse(t, "--config", path, cure); err != nil {
			t.Errorf("%s with %s: %v", line, cure, err)
		}
	}
}

// TestBrokerConfTakesEveryDefault: a value survives its translation, whatever its kind.
func TestBrokerConfTakesEveryDefault(t *testing.T) {
	want, err := parse(t)
	if err != nil {
		t.Fatal(err)
	}
	var lines strings.Builder
	for s := range table.All() {
		fmt.Fprintf(&lines, "%s=%s\n", s.Name, s.Default)
	}
	got, err := parse(t, "--config", writeBrokerConf(t, lines.String()))
	if err != nil {
		t.Fatal(err)
	}
	for s := range table.All() {
		if !s.Obsolete && s.Value(&got) != s.Value(&want) {
			t.Errorf("%s: %s, want %s", s.Name, s.Value(&got), s.Value(&want))
		}
	}
}

// TestBrokerConfThatRocketMQStartsWith: the server and the converted file use the same value, and both say what they
// changed or left out.
func TestBrokerConfThatRocketMQStartsWith(t *testing.T) {
	for _, tt := range []struct{ lines, setting, value, says string }{
		{"diskMaxUsedSpaceRatio=98", "disk-max-used-space-ratio", "95", "10 to 95"},
		{"diskMaxUsedSpaceRatio=5", "disk-max-used-space-ratio", "10", "10 to 95"},
		{"diskSpaceWarningLevelRatio=0.93", "disk-space-warning-level-ratio", "93", "0.93"},
		{"diskSpaceCleanForciblyRatio=.8", "disk-space-clean-forcibly-ratio", "80", ".8"},
		{"maxMessageSize=20971520", "max-message-size", "7MiB", "1KiB to 7MiB"},
		{"transactionCheckMax=99999", "transaction-check-max", "1000", "99999"},
		{"syncFlushTimeout=120000", "sync-flush-timeout", "1m", "120000"},
		{"# hours that files\n保留的时间\nfileReservedTime=48", "file-reserved-time", "2d", "rest of a comment"},
		{"brokerName=b\n(0=master)\nkept\nfileReservedTime=24", "file-reserved-time", "1d", "rest of a comment"},
		{"brokerName=b\nslave \xb4\xd3\xbd\xda\xb5\xe3\nbrokerId=0 # \xd6\xf7", "broker-name", "b", "slave"},
		{"mapedFileSizeConsumeQueue=300000", "mapped-file-size-consume-queue", "6000000",
			"did you mean mappedFileSizeConsumeQueue?"},
		{"fileReserveTime=120", "file-reserved-time", "3d", "did you mean fileReservedTime?"},
		{"aclEnabled=true", "broker-name", "raftmq-a", "did you mean aclEnable?"},
	} {
		path := writeBrokerConf(t, tt.lines+"\nbootstrap-expect=1\n")
		converted := mustRunRaftmq(t, "", "config", "convert", path)
		_, log, err := runRaftmq(t, "", "server", "--config", path, "--check")
		if err != nil || !strings.Contains(log, tt.says) || !strings.Contains(converted, tt.says) {
			t.Errorf("%q: %v, want %q in both:\n%s%s", tt.lines, err, tt.says, log, converted)
		}
		for _, file := range []string{path, clitest.SettingsFile(t, converted)} {
			c, err := parse(t, "--config", file)
			for s := range table.All() {
				if s.Name == tt.setting && (err != nil || s.Value(&c) != tt.value) {
					t.Errorf("%q: %s is %s, want %s: %v", tt.lines, s.Name, s.Value(&c), tt.value, err)
				}
			}
		}
	}
}

// TestBrokerConfIsNotGuessed: a value that cannot be changed later, or whose meaning is not clear, is refused.
func TestBrokerConfIsNotGuessed(t *testing.T) {
	for _, line := range []string{"mappedFileSizeCommitLog=1000", "defaultTopicQueueNums=0", "fileReservedTime=-1",
		"transactionCheckMax=-1", "max-message-size=20MiB", "--security-dir=/etc/keys", "aclEnable＝true"} {
		_, err := parse(t, "--config", writeBrokerConf(t, "brokerName=b\n"+line))
		if err == nil || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("%s: %v", line, err)
		}
	}
}
