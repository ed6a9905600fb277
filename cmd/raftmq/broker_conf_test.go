package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const brokerConf = `brokerClusterName = Shop
brokerName = broker-a
brokerRole = ASYNC_MASTER
fileReservedTime = 48
flushDiskType = SYNC_FLUSH
listenPort = 10911
initAuthenticationUser = {"password":"hidden"}
bootstrap-expect = 1
`

func writeBrokerConf(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "broker.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestServerRunsWithBrokerConf(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	startServer(t, serverArgs(t.TempDir(), port, "--config", writeBrokerConf(t, brokerConf))...).ready(port)
	out := mustRunRaftmq(t, "", "cluster", "status", fmt.Sprintf("--name-servers=127.0.0.1:%d", port))
	if !strings.Contains(out, "cluster Shop") || !strings.Contains(out, "broker group broker-a") {
		t.Error(out)
	}
}

func TestBrokerConfIsExplained(t *testing.T) {
	path := writeBrokerConf(t, brokerConf)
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
