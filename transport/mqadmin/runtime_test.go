package mqadmin_test

import (
	"bufio"
	"os"
	"regexp"
	"strings"
	"testing"

	"raftmq/scripts/testkit/wire"
	"raftmq/transport/broker/brokertest"
	"raftmq/transport/remoting"
)

// TestRuntimeInfoKeys: every key of a real broker's answer is there, and each value has the form of its.
func TestRuntimeInfoKeys(t *testing.T) {
	n := brokertest.NewNode(t)
	n.PutTopic("T", 1)
	c := n.Dial()
	n.Fill(c, "T", 0, "", "")
	wire.Want(t, c.Send("T", 0, "DELAY\x011", []byte("later")), 0)
	got := wire.RuntimeInfo(t, c.Call(remoting.RequestGetBrokerRuntimeInfo, nil))
	f, err := os.Open("testdata/mqadmin-brokerStatus-4.9.4.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	keys := 0
	for s := bufio.NewScanner(f); s.Scan(); {
		key, value, ok := strings.Cut(s.Text(), ":")
		key = strings.TrimSpace(key)
		if !ok || strings.HasPrefix(key, "mqadmin") || key == "scheduleMessageOffset_3" {
			continue
		}
		keys++
		if strings.HasPrefix(key, "commitLogDiskRatio_") {
			key = "commitLogDiskRatio_" + n.Store.Space().CommitLog.Path
		}
		if _, ok := got[key]; !ok {
			t.Errorf("%s is missing", key)
			continue
		}
		if form, own := formOf(strings.TrimPrefix(value, " ")), formOf(got[key]); form != own && got[key] != "  " &&
			got[key] != "null" && key != "earliestMessageTimeStamp" {
			t.Errorf("%s is %q (%s), a real broker has %q (%s)", key, got[key], own, value, form)
		}
	}
	if keys < 40 {
		t.Fatalf("%d keys in the capture", keys)
	}
	for key, value := range map[string]string{
		"putMessageTimesTotal":            "3",
		"msgPutTotalTodayNow":             "3",
		"commitLogMinOffset":              "0",
		"scheduleMessageOffset_1":         "0,1",
		"putMessageFailedTimes":           "0",
		"remainTransientStoreBufferNumbs": "2147483647",
		"putMessageDistributeTime":        "null",
		"pageCacheLockTimeMills":          "0",
	} {
		if got[key] != value {
			t.Errorf("%s is %q, want %q", key, got[key], value)
		}
	}
	if got["earliestMessageTimeStamp"] == "-1" {
		t.Error("the log has a first message")
	}
}

var digits = regexp.MustCompile(`[0-9]+`)

// formOf is a value with its numbers left out. Rates have one or more figures.
func formOf(value string) string {
	form := digits.ReplaceAllString(value, "9")
	if strings.Trim(form, "9. ") == "" && strings.Contains(form, ".") && strings.Contains(value, " ") {
		return "rates"
	}
	return strings.TrimSpace(form)
}
