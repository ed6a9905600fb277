package processtest

import (
	"compress/gzip"
	"encoding/json"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"raftmq/scripts/testkit"
)

// printsJSON runs commands, given with a text of their result each, whose standard output must be one JSON value.
func printsJSON(t *testing.T, flags string, commandsAndWants ...string) {
	t.Helper()
	for pair := range slices.Chunk(commandsAndWants, 2) {
		out := mustRunRaftmq(t, "a\n\nb\n", strings.Fields(pair[0]+" --json "+flags)...)
		if !json.Valid([]byte(out)) || !strings.Contains(out, pair[1]) {
			t.Errorf("%s: want JSON with %s:\n%s", pair[0], pair[1], out)
		}
	}
}

func TestChangesPrintJSON(t *testing.T) {
	t.Parallel()
	c, security := startSecured(t)
	dir := t.TempDir()
	accounts := "accounts:\n- accessKey: old-app\n  secretKey: 0123456789abcdef\n"
	if err := os.WriteFile(dir+"/acl.yml", []byte(accounts), 0o600); err != nil {
		t.Fatal(err)
	}
	user := "--credentials " + security + "/tools.yml "
	printsJSON(t, user+c.nameServers(),
		"cluster wait", `"ready": true`,
		"topic create t --queues 2", `"writeQueueNums": 2`,
		"produce --topic t --verbose", `"sent": 2`,
		"topic set t --perm r", `"perm": 4`,
		"group set g", `"g"`,
		"group delete g", `"deleted": "g"`,
		"acl import "+dir+"/acl.yml", `"imported": 1`,
		"acl set old-app --topic t --allow pub", `"Topic:t"`,
		"acl delete old-app --topic t", `"Topic:t"`,
		"user delete old-app", `"deleted": "old-app"`,
		"cluster verify", `"differ": false`,
		"cluster snapshot", `"n3"`,
		"cluster end-rollback", `"marked": false`,
		"bucket verify", `"ok": true`,
		"cluster scrub", `"n3"`,
		"cluster upgrade --check", `"n3"`,
		"cluster add n3", `"voter"`,
		"cluster backup "+dir+"/backup", `"logEnd"`,
		"debug bundle --cpu-profile 0 -o "+dir+"/bundle", `"errors": {}`,
		"topic delete t", `"deleted": "t"`)
	bundle := strings.Fields("debug bundle --cpu-profile 0 -o - " + user + c.nameServers())
	if zip, err := gzip.NewReader(strings.NewReader(mustRunRaftmq(t, "", bundle...))); err != nil {
		t.Errorf("a bundle on standard output: %v", err)
	} else if files, err := io.ReadAll(zip); err != nil || !strings.Contains(string(files), "n3/settings.txt") {
		t.Errorf("a bundle on standard output has %d bytes: %v", len(files), err)
	}
	if _, _, err := runRaftmq(t, "", append(bundle, "--json")...); err == nil {
		t.Error("a bundle and JSON were both written to standard output")
	}
	testkit.Eventually(t, "the transfer to n2, which is refused while n2 lags", func() bool {
		out, _, err := runRaftmq(t, "", strings.Fields("cluster transfer --to n2 --json "+user+c.nameServers())...)
		return err == nil && json.Valid([]byte(out)) && strings.Contains(out, `"leader": "n2"`)
	})
	printsJSON(t, user+c.nameServers(), "cluster wait", `"ready": true`)
	printsJSON(t, user+"--name-servers "+c.addr(2),
		"node drain --detach", `"n3"`,
		"node drain --cancel", `"drained": false`,
		"node leave", `"left": "n3"`)
	printsJSON(t, "", "cluster restore --check "+dir+"/backup", `"logEnd"`)
}

func TestLocalCommandsPrintJSON(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/broker.conf", []byte("brokerName=007\nbrokerRole=SLAVE\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	printsJSON(t, "",
		"security init "+dir+"/s --node n1=127.0.0.1", `/s/tools.yml"`,
		"security add-node "+dir+"/s --node n2=127.0.0.1", `/s/n2"`,
		"security add-client "+dir+"/s app", `/s/app"`,
		"security renew "+dir+"/s", `/s/n1",`,
		"config convert "+dir+"/broker.conf", `"broker-name": "007"`,
		"config convert "+dir+"/broker.conf", `"key": "brokerRole"`,
	)
}
