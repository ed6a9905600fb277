package mqadmin_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/broker/brokertest"
	"raftmq/transport/remoting"
)

func TestTimeSpan(t *testing.T) {
	n := brokertest.NewNode(t)
	n.PutTopic("T", 2)
	c := n.Dial()
	n.Fill(c, "T", 0, "", "", "")
	brokertest.CommitOffsets(n, "g", "T", 2)
	wire.Want(t, c.Call(remoting.RequestQueryConsumeTimeSpan, nil, "topic", "None", "group", "g"), 17,
		"topic[None] not exist")
	before := time.Now().UnixMilli()
	var got remoting.TimeSpans
	if err := json.Unmarshal(wire.Want(t, c.Call(remoting.RequestQueryConsumeTimeSpan, nil, "topic", "T", "group", "g"),
		0).Body, &got); err != nil || len(got.Queues) != 2 {
		t.Fatalf("%+v %v", got, err)
	}
	at := func(offset int64) int64 { return n.Store.StoreTimeAt("T", 0, offset) }
	q := got.Queues[0]
	if q.MinTimeStamp != at(0) || q.MaxTimeStamp != at(2) || q.ConsumeTimeStamp != at(1) ||
		q.DelayTime < before-at(2) || q.DelayTime > before-at(2)+brokertest.Patience.Milliseconds() ||
		q.MessageQueue.QueueID != 0 {
		t.Errorf("%+v", q)
	}
	if q.MaxTimeStampStr != time.UnixMilli(at(2)).Format("2006-01-02#15:04:05:")+fmt.Sprintf("%03d", at(2)%1000) {
		t.Errorf("time %s of %d", q.MaxTimeStampStr, at(2))
	}
	// Of an empty queue there is nothing: -1, and the next message of a group without an offset is as old as that.
	if q := got.Queues[1]; q.MinTimeStamp != -1 || q.MaxTimeStamp != -1 || q.ConsumeTimeStamp != -1 ||
		q.DelayTime < before {
		t.Errorf("%+v", q)
	}
}

func TestCorrectionOffsets(t *testing.T) {
	n := brokertest.NewNode(t)
	n.PutTopic("T", 2)
	c := n.Dial()
	n.Fill(c, "T", 0, "", "", "")
	brokertest.CommitOffsets(n, "a", "T", 1, 5)
	brokertest.CommitOffsets(n, "b", "T", 2, 4)
	for _, tc := range []struct {
		filter, compare, want string
	}{
		{"", "a", `{"correctionOffsets":{"0":1,"1":4}}`},
		{"b", "b", `{"correctionOffsets":{"0":1,"1":` + fmt.Sprint(int64(math.MaxInt64)) + `}}`},
		{"a,b", "none", `{"correctionOffsets":{}}`},
	} {
		if r := wire.Want(t, c.Call(remoting.RequestQueryCorrectionOffset, nil, "topic", "T", "filterGroups", tc.filter,
			"compareGroup", tc.compare), 0); string(r.Body) != tc.want {
			t.Errorf("%+v: %s", tc, r.Body)
		}
	}
}

func TestCloneOffsets(t *testing.T) {
	n := brokertest.NewNode(t)
	n.PutTopic("T", 2)
	n.PutTopic("U", 1)
	c := n.Dial()
	brokertest.CommitOffsets(n, "src", "T", 3, 7)
	brokertest.CommitOffsets(n, "src", "U", 9)
	brokertest.CommitOffsets(n, "src", "Gone", 1)
	clone := func(to string, fields ...string) *remoting.Command {
		return c.Call(remoting.RequestCloneGroupOffset, nil,
			append([]string{"srcGroup", "src", "destGroup", to}, fields...)...)
	}
	for _, tc := range []struct {
		to     string
		fields []string
		want   string
	}{
		{"one", []string{"topic", "T"}, "map[T:map[0:3 1:7]]"},
		{"all", nil, "map[T:map[0:3 1:7] U:map[0:9]]"},
		{"none", []string{"topic", "Gone"}, "map[]"},
	} {
		wire.Want(t, clone(tc.to, tc.fields...), 0, "")
		if got := fmt.Sprint(n.Tables.GroupOffsets(tc.to)); got != tc.want {
			t.Errorf("%s: %s, want %s", tc.to, got, tc.want)
		}
	}
	// While the group is online, only what it subscribes to, unless the tool says otherwise.
	n.Consumer("a@1", "src", "T", nil)
	wire.Want(t, clone("online"), 0)
	wire.Want(t, clone("offline", "offline", "true"), 0)
	if got := fmt.Sprint(n.Tables.GroupOffsets("online"), n.Tables.GroupOffsets("offline")); got !=
		"map[T:map[0:3 1:7]] map[T:map[0:3 1:7] U:map[0:9]]" {
		t.Error(got)
	}
	if r := clone("bad name"); r.Code != 1 {
		t.Errorf("%+v", r)
	}
}

func TestBrokerConsumeStats(t *testing.T) {
	n := brokertest.NewNode(t)
	n.PutTopic("T", 1)
	c := n.Dial()
	n.Fill(c, "T", 0, "", "", "")
	brokertest.Must(n.Tables.PutGroup(command.GroupPut{Group: command.DefaultGroup("g")}))
	brokertest.CommitOffsets(n, "g", "T", 1)
	brokertest.CommitOffsets(n, "g", "Gone", 1)
	r := wire.Want(t, c.Call(remoting.RequestGetBrokerConsumeStats, nil, "isOrder", "false"), 0)
	part := fmt.Sprintf(
		`{"g":[{"consumeTps":0.0,"offsetTable":{{"brokerName":"peer-a","queueId":0,"topic":"T"}:{"brokerOffset":3,"consumerOffset":1,"lastTimestamp":%d}}}]}`, n.Store.StoreTimeAt("T", 0, 0))
	if s := string(r.Body); !strings.HasPrefix(s, `{"brokerAddr":"`+n.Addr+`","consumeStatsList":[{"CID_`) ||
		!strings.Contains(s, part) || !strings.HasSuffix(s, `],"totalDiff":2}`) ||
		!strings.Contains(s, `{"TOOLS_CONSUMER":[]}`) {
		t.Errorf("%s", s)
	}
	if r := wire.Want(t, c.Call(remoting.RequestGetBrokerConsumeStats, nil, "isOrder", "true"),
		0); !strings.Contains(string(r.Body), `{"g":[]}`) || !strings.HasSuffix(string(r.Body), `],"totalDiff":0}`) {
		t.Errorf("ordered topics: %s", r.Body)
	}
}

func TestConsumeQueue(t *testing.T) {
	n := brokertest.NewNode(t)
	n.PutTopic("T", 1)
	c := n.Dial()
	n.Fill(c, "T", 0, "TagA", "", "TagB")
	n.WaitReadable("T", 0, 3)
	query := func(index, count string, fields ...string) *remoting.Command {
		return wire.Want(t, c.Call(remoting.RequestQueryConsumeQueue, nil,
			append([]string{"topic", "T", "queueId", "0", "index", index, "count", count}, fields...)...), 0)
	}
	unit := func(offset, code int64) string {
		m := n.Stored("T", 0, offset)
		return fmt.Sprintf(`{"eval":false,"physicOffset":%d,"physicSize":%d,"tagsCode":%d}`, m.PhyOffset, m.Size(),
			code)
	}
	// The captured answer's shape.
	if r := query("0", "2", "consumerGroup", "g"); string(r.Body) !=
		`{"filterData":"g@T is not online!","maxQueueIndex":3,"minQueueIndex":0,"queueData":[`+unit(0, 2598919)+`,`+
			unit(1, 0)+`]}` || r.Remark != "not set any response code" {
		t.Errorf("%q %s", r.Remark, r.Body)
	}
	if r := query("1", "99"); string(r.Body) !=
		`{"maxQueueIndex":3,"minQueueIndex":0,"queueData":[`+unit(1, 0)+`,`+unit(2, 2598920)+`]}` {
		t.Errorf("%s", r.Body)
	}
	n.Consumer("a@1", "g", "T", nil)
	if r := query("2", "0", "consumerGroup", "g"); !strings.Contains(string(r.Body), `"filterData":"null"`) ||
		!strings.Contains(string(r.Body), `"queueData":[],"subscriptionData":{`) {
		t.Errorf("%s", r.Body)
	}
	for _, index := range []string{"3", "-1"} {
		if r := query(index, "1"); r.Remark != "Index "+index+" of 0@T is not exist!" || len(r.Body) > 0 {
			t.Errorf("%+v", r)
		}
	}
	wire.Want(t, c.Call(remoting.RequestQueryConsumeQueue, nil, "topic", "T", "queueId", "x", "index", "0", "count",
		"1"), 1)
}

func TestLists(t *testing.T) {
	n := brokertest.NewNode(t)
	c := n.Dial()
	wire.Want(t, c.Call(remoting.RequestUpdateAndCreateTopicList,
		[]byte(`{"topicConfigList":[{"topicName":"A","readQueueNums":2,"writeQueueNums":2},{"topicName":"B"}]}`)), 0)
	if b, ok := n.Tables.Topic("B"); !ok || b.WriteQueueNums != 16 || b.Perm != 6 {
		t.Errorf("%+v", b)
	}
	// A request with an invalid part changes nothing.
	for body, remark := range map[string]string{
		`{"topicConfigList":[{"topicName":"C"},{"topicName":"TBW102"}]}`:               "conflict with system topic",
		`{"topicConfigList":[{"topicName":"C"},{"topicName":"D","perm":99}]}`:          "perm 99",
		`{"topicConfigList":[{"topicName":"C"},{"topicName":"D","readQueueNums":-1}]}`: "readQueueNums -1",
		`nonsense`: "topic list",
	} {
		if r := c.Call(remoting.RequestUpdateAndCreateTopicList, []byte(body)); r.Code != 1 ||
			!strings.Contains(r.Remark, remark) {
			t.Errorf("%s: %+v", body, r)
		}
	}
	if _, ok := n.Tables.Topic("C"); ok {
		t.Error("one was created")
	}
	wire.Want(t, c.Call(remoting.RequestUpdateAndCreateSubscriptionGroupList,
		[]byte(`{"groupConfigList":[{"groupName":"g","retryMaxTimes":3},{"groupName":"h"}]}`)), 0)
	for _, body := range []string{`nonsense`, `{"groupConfigList":[{"groupName":"i"},{"groupName":"a b"}]}`} {
		wire.Want(t, c.Call(remoting.RequestUpdateAndCreateSubscriptionGroupList, []byte(body)), 1)
	}
	if r := wire.Want(t, c.Call(remoting.RequestGetSubscriptionGroupConfig, nil, "group", "g"),
		0); !strings.Contains(string(r.Body), `"groupName":"g"`) ||
		!strings.Contains(string(r.Body), `"retryMaxTimes":3`) {
		t.Errorf("%s", r.Body)
	}
	wire.Want(t, c.Call(remoting.RequestGetSubscriptionGroupConfig, nil, "group", "none"), 26)
	n.Raft.Lose.Store(&errTest)
	if r := wire.Want(t, c.Call(remoting.RequestUpdateAndCreateTopicList,
		[]byte(`{"topicConfigList":[{"topicName":"E"}]}`)),
		1); r.Remark != errTest.Error() {
		t.Errorf("%+v", r)
	}
	brokertest.CommitOffsets(n, "g", "A", 1)
	if r := wire.Want(t, c.Call(remoting.RequestQueryTopicsByConsumer, nil, "group", "g"), 0); string(r.Body) !=
		`{"topicList":["A"]}` {
		t.Errorf("%s", r.Body)
	}
	if r := wire.Want(t, c.Call(remoting.RequestQuerySubscriptionByConsumer, nil, "group", "g", "topic", "A"),
		0); string(r.Body) != `{"group":"g","topic":"A"}` {
		t.Errorf("%s", r.Body)
	}
	n.Consumer("a@1", "g", "A", nil)
	if r := wire.Want(t, c.Call(remoting.RequestQuerySubscriptionByConsumer, nil, "group", "g", "topic", "A"),
		0); !strings.Contains(string(r.Body), `"subscriptionData":{`) {
		t.Errorf("%s", r.Body)
	}
}

// TestUpdateConfig: all changes are checked before the first is made, and what was changed is shown.
func TestUpdateConfig(t *testing.T) {
	checked := map[string]string{}
	n := brokertest.NewNode(t, func(c *brokertest.Config) {
		c.Properties = map[string]string{"good": "flag"}
		c.CheckSetting = func(name, value string) (string, error) {
			checked[name] = value
			if name == "bad" {
				return "", errors.New("bad cannot be changed")
			}
			return strings.ReplaceAll(value, ",", ";"), nil
		}
	})
	c := n.Dial()
	update := func(body string) *remoting.Command { return c.Call(remoting.RequestUpdateBrokerConfig, []byte(body)) }
	config := func() string {
		return string(wire.Want(t, c.Call(remoting.RequestGetBrokerConfig, nil),
			0).Body)
	}
	wire.Want(t, update("good=1\nbad=2\n"), 1, "bad cannot be changed")
	if n.Tables.KVNamespace(metadata.SettingsNamespace) != nil ||
		!strings.Contains(config(), "good=flag\n") {
		t.Error("something was changed")
	}
	wire.Want(t, update("#comment\n\n good = 02,14 \nother=x=y"), 0, "")
	if v := n.Tables.KVNamespace(metadata.SettingsNamespace); fmt.Sprint(v) != "map[good:02;14 other:x=y]" ||
		!strings.Contains(config(), "good=02;14\n") {
		t.Errorf("%v", v)
	}
	wire.Want(t, update("good=\nnever="), 0)
	if v := n.Tables.KVNamespace(metadata.SettingsNamespace); fmt.Sprint(v) != "map[other:x=y]" ||
		!strings.Contains(config(), "good=flag\n") {
		t.Errorf("%v", v)
	}
	if checked["other"] != "x=y" {
		t.Errorf("checked %v", checked)
	}
	wire.Want(t, update(""), 0)
	n.Raft.Lose.Store(&errTest)
	wire.Want(t, update("good=3"), 1)
}

// TestOffsetByTimeBoundaries: 5.x's two rules over the wire.
func TestOffsetByTimeBoundaries(t *testing.T) {
	n := brokertest.NewNode(t)
	n.PutTopic("T", 1)
	c := n.Dial()
	n.Fill(c, "T", 0, "", "", "")
	first, last := n.Store.StoreTimeAt("T", 0, 0), n.Store.StoreTimeAt("T", 0, 2)
	for _, tc := range []struct {
		at       int64
		boundary string
		want     int64
	}{{first - 1, "", 0}, {first - 1, "upper", 0}, {last + 1, "lower", 3}, {last + 1, "UPPER", 2}, {last, "upper", 2},
		{first, "LOWER", 0}} {
		resp := wire.Want(t, c.Call(remoting.RequestSearchOffsetByTimestamp, nil, "topic", "T", "queueId", "0",
			"timestamp",
			fmt.Sprint(tc.at), "boundaryType", tc.boundary), 0)
		if got := resp.GetString("offset"); got != fmt.Sprint(tc.want) {
			t.Errorf("%d %q: %s, want %d", tc.at-first, tc.boundary, got, tc.want)
		}
	}
}
