package adminclient

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/scripts/testkit/fakecluster"
	"raftmq/transport/api"
	"raftmq/transport/client"
)

// shares has the topics of the broker groups a, b and c.
type shares map[string][]api.CatalogTopic

// threeGroups returns an Client of a cluster whose home group is a, and in which c is being retired. The script has the
// answers beside those about its topics.
func threeGroups(t *testing.T, have shares, script fakecluster.Script) *Client {
	find := func(broker string, request []byte) (share api.CatalogTopic) {
		for _, s := range have[broker] {
			if s.TopicName == decoded[api.ShareRequest](request).Topic {
				share = s
			}
		}
		return share
	}
	script[api.GetCatalog.Code] = func(broker string, _ []byte) any { return api.Catalog{Topics: have[broker]} }
	script[api.GetShare.Code] = func(broker string, body []byte) any {
		return api.ShareDetails{Topic: find(broker, body)}
	}
	script[api.GetPlacement.Code] = func(from string, body []byte) any {
		p := api.Placement{From: from, Home: "a", Shares: map[string]command.Share{}}
		for _, broker := range []string{"a", "b", "c"} {
			use := api.BrokerGroupUse{Name: broker, Retiring: broker == "c"}
			for _, s := range have[broker] {
				use.Queues += int64(s.WriteQueueNums)
			}
			if s := find(broker, body); s.TopicName != "" {
				p.Shares[broker] = command.Share{Topic: s.TopicName, State: s.State}
			}
			p.BrokerGroups = append(p.BrokerGroups, use)
		}
		return p
	}
	cluster := client.NewCluster([]string{fakecluster.Scripted(t, script, "a", "b", "c")})
	t.Cleanup(func() { cluster.Close() })
	return New(cluster)
}

func decoded[T any](body []byte) (v T) {
	if err := json.Unmarshal(body, &v); err != nil {
		panic(err)
	}
	return v
}

// share returns an open share of four queues, with some changes.
func share(topic string, changes ...func(*api.CatalogTopic)) (s api.CatalogTopic) {
	s.TopicConfig = command.TopicConfig{TopicName: topic, ReadQueueNums: 4, WriteQueueNums: 4, Perm: 6}
	for _, change := range changes {
		change(&s)
	}
	return s
}

func fifo(s *api.CatalogTopic)   { s.MessageType = "FIFO" }
func dedup(s *api.CatalogTopic)  { s.DedupWindow = time.Hour }
func used(s *api.CatalogTopic)   { s.Used = true }
func asMade(s *api.CatalogTopic) { s.AsMade = true }
func wider(s *api.CatalogTopic)  { s.ReadQueueNums, s.WriteQueueNums = 8, 8 }
func paused(s *api.CatalogTopic) { s.State = command.SharePaused }
func closed(s *api.CatalogTopic) { s.State = command.ShareClosed }

func on(brokers string) func(*api.CatalogTopic) { return func(s *api.CatalogTopic) { s.On = brokers } }

func TestPurgeAddsUpAllShares(t *testing.T) {
	loss := func(group string, n int64) api.Loss { return api.Loss{Group: group, Topic: "T", Messages: n} }
	answer := func(broker string, _ []byte) any {
		return map[string]any{
			"a": api.Purge{Messages: 10, Retries: 1, Unread: []api.Loss{loss("g", 5), loss("h", 4)}},
			"b": api.Purge{Messages: 20, Retries: 2, Unread: []api.Loss{loss("h", 3), loss("i", 1)}},
			"c": errors.New("it has no share"),
		}[broker]
	}
	want := api.Purge{Topic: "T", Messages: 30, Retries: 3}
	want.Unread = []api.Loss{loss("h", 7), loss("g", 5), loss("i", 1)}
	for dryRun, code := range map[bool]int32{true: api.PlanPurge.Code, false: api.PurgeTopic.Code} {
		a := threeGroups(t, shares{"a": {share("T")}, "b": {share("T", closed)}}, fakecluster.Script{code: answer})
		if got, err := a.Purge(t.Context(), "T", dryRun); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("dry run %v: %+v, %v", dryRun, got, err)
		}
	}
}

// TestGroupsCountConsumersAndTopicsOnce: the largest lag is that of the sum, wherever the pages of a broker group end.
func TestGroupsCountConsumersAndTopicsOnce(t *testing.T) {
	page := func(group string, lag int64, more bool, members, topics []uint32) api.GroupPage {
		g := api.GroupSummary{Group: group, Members: len(members), Topics: len(topics), Lag: lag}
		sets := api.GroupSets{Members: members, Topics: topics}
		return api.GroupPage{Groups: []api.GroupSummary{g}, Sets: []api.GroupSets{sets}, More: more}
	}
	a := threeGroups(t, nil, fakecluster.Script{api.ListGroups.Code: func(broker string, body []byte) any {
		return map[string]api.GroupPage{
			"a after ":  page("g", 5, true, []uint32{1, 2}, []uint32{7}),
			"a after g": page("h", 4, false, []uint32{1}, []uint32{7}),
			"b after ":  page("g", 1, true, []uint32{2, 3}, []uint32{8}),
			"b after g": page("h", 4, false, []uint32{1}, []uint32{7, 8}),
			"c after ":  page("i", 7, false, nil, nil),
		}[broker+" after "+decoded[api.ListRequest](body).After]
	}})
	for req, want := range map[api.ListRequest]string{
		{}:                      "g: 3 members, 2 topics, lag 6; more: true",
		{After: "g"}:            "h: 1 members, 2 topics, lag 8; more: false",
		{Sort: "lag", Limit: 2}: "h: 1 members, 2 topics, lag 8; i: 0 members, 0 topics, lag 7; more: true",
	} {
		found, err := a.Groups(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, g := range found.Groups {
			got += fmt.Sprintf("%s: %d members, %d topics, lag %d; ", g.Group, g.Members, g.Topics, g.Lag)
		}
		if got += fmt.Sprint("more: ", found.More); got != want {
			t.Errorf("%+v: %s, want %s", req, got, want)
		}
	}
}

// TestWhichMovesNeedAPause: no key changes its queue unnoticed while producers may be sending it.
func TestWhichMovesNeedAPause(t *testing.T) {
	for i, c := range []struct {
		have    api.CatalogTopic
		on      string
		options MoveOptions
		refusal string
	}{
		{share("T", used), "b", MoveOptions{}, ""},
		{share("T", fifo, used), "a", MoveOptions{}, ""},
		{share("T", fifo, used), "b", MoveOptions{}, "is of type FIFO, so its shares change only with a pause"},
		{share("T", fifo, used), "b", MoveOptions{New: true}, "only with a pause"},
		{share("T", fifo, used), "b", MoveOptions{Pause: true}, ""},
		{share("T", fifo), "b", MoveOptions{}, "only with a pause"},
		{share("T", fifo), "b", MoveOptions{New: true}, ""},
		{share("T", dedup, used), "b", MoveOptions{}, "has a dedup window, so"},
		{share("T", dedup), "all", MoveOptions{Pause: true}, "in only one broker group"},
		{share("T", fifo, paused), "a", MoveOptions{}, "is paused: go on with --pause"},
		{share("T", fifo, paused), "b", MoveOptions{Pause: true}, ""},
		{share("T", fifo, paused), "a", MoveOptions{Anyway: true}, ""},
		{share("T"), "c", MoveOptions{}, "broker group c is being retired"},
		{share("T"), "d", MoveOptions{}, `no broker group "d"; allowed: a, b, or all`},
		{share("other"), "b", MoveOptions{}, "topic T does not exist"},
	} {
		a := threeGroups(t, shares{"a": {c.have}}, fakecluster.Script{})
		_, err := a.PlanMove(t.Context(), "T", []string{c.on}, c.options)
		if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("case %d: %v, want %q", i, err, c.refusal)
		}
	}
}

// TestCatalogOfUnlikeShares: an export keeps what somebody has changed in any share, and the differences are named.
func TestCatalogOfUnlikeShares(t *testing.T) {
	const dlq, unlike = "%DLQ%g", "has other settings in broker group b than in a"
	for i, c := range []struct {
		a, b            api.CatalogTopic
		on              string
		asMade, differs bool
		says            string
	}{
		{share("T"), share("T", used), "a,b", false, false, ""},
		{share("T", closed), share("T"), "b", false, false, ""},
		{share("T"), share("T", wider), "a,b", false, true, unlike},
		{share("T", paused), share("T"), "b", false, false, "is paused"},
		{share("T", closed), share("T", closed), "", false, false, "has only closed shares"},
		{share("T", dedup), share("T", dedup), "a,b", false, false, "a retry can be stored twice"},
		{share(dlq, asMade), share(dlq, asMade, wider), "", true, false, ""},
		{share(dlq, asMade), share(dlq, wider), "", false, true, unlike},
		{share(dlq, wider), share(dlq, asMade), "", false, true, unlike},
	} {
		a := threeGroups(t, shares{"a": {c.a}, "b": {c.b}}, fakecluster.Script{})
		all, err := a.Catalog(t.Context())
		if err != nil || len(all.Topics) != 1 {
			t.Fatalf("case %d: %+v, %v", i, all, err)
		}
		if got := all.Topics[0]; got.On != c.on || got.AsMade != c.asMade || got.Differs != c.differs ||
			got.Used != c.b.Used {
			t.Errorf("case %d: %+v", i, got)
		}
		found, err := a.Differences(t.Context())
		if err != nil || (found == nil) != (c.says == "") || !strings.Contains(fmt.Sprint(found), c.says) {
			t.Errorf("case %d: %q, %v, want %q", i, found, err, c.says)
		}
	}
}

// TestChangeCatalogPlacesTopics: each broker group stores the topics that it has or gets, and none after a refusal.
func TestChangeCatalogPlacesTopics(t *testing.T) {
	have := shares{"a": {share("old", fifo, used)}, "c": {share("old", fifo, closed)}}
	for i, c := range []struct {
		topics          []api.CatalogTopic
		stored, refusal string
	}{
		{[]api.CatalogTopic{share("x", on("a"))}, "x@a", ""},
		{[]api.CatalogTopic{share("x", on("all"))}, "x@a x@b", ""},
		{[]api.CatalogTopic{share("x", wider), share("y")}, "x@b y@a", ""}, // each where the fewest queues are
		{[]api.CatalogTopic{share("old", fifo, wider)}, "old@a old@c", ""},
		{[]api.CatalogTopic{share("x"), share("old", fifo, on("b"))}, "", "run raftmq topic set old --on b --pause"},
		{[]api.CatalogTopic{share("old", on("b"))}, "", "is of type FIFO"},
		{[]api.CatalogTopic{share("x", on("c"))}, "", "is being retired"},
		{[]api.CatalogTopic{share("x", dedup, on("a,b"))}, "", "in only one broker group"},
	} {
		var mu sync.Mutex
		var stored []string
		store := func(broker string, body []byte) any {
			mu.Lock()
			defer mu.Unlock()
			for _, topic := range decoded[api.CatalogChange](body).Topics {
				stored = append(stored, topic.TopicName+"@"+broker)
			}
			return nil
		}
		a := threeGroups(t, have, fakecluster.Script{api.ChangeCatalog.Code: store})
		plan, err := a.PlanCatalog(t.Context(), api.CatalogChange{Catalog: api.Catalog{Topics: c.topics}})
		if err != nil {
			t.Fatal(err)
		}
		refusals, err := plan.Apply(t.Context())
		mu.Lock()
		if slices.Sort(stored); err != nil || strings.Join(stored, " ") != c.stored ||
			(refusals == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(refusals), c.refusal) {
			t.Errorf("case %d: stored %v, refused %v, error %v", i, stored, refusals, err)
		}
		mu.Unlock()
	}
}
