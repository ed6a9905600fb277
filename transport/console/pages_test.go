package console

import (
	"encoding/json"
	"fmt"
	"testing"

	"raftmq/scripts/testkit/fakecluster"
	"raftmq/transport/api"
)

// TestPagesOfSortedLists: a page names the next one as long as that can be asked for.
func TestPagesOfSortedLists(t *testing.T) {
	// The cluster has more groups and topics than a sorted list can reach, unless a request matches only three.
	list := func(_ string, body []byte) any {
		var req api.ListRequest
		if err := json.Unmarshal(body, &req); err != nil {
			return err
		}
		have := map[string]int{"": 2 * api.MaxListPage, "three": 3}[req.Match]
		entries := make([]map[string]any, min(have, req.PageSize()))
		for i := range entries {
			name := fmt.Sprint(i)
			entries[i] = map[string]any{"group": name, "topic": name, "lag": have - i, "bytes": have - i}
		}
		return map[string]any{"groups": entries, "topics": entries, "sort": req.Sort, "more": have > len(entries)}
	}
	script := fakecluster.Script{api.ListGroups.Code: list, api.ListTopics.Code: list}
	c := detached(t, Config{TrustLoopback: true, ClientAddr: fakecluster.Scripted(t, script, "a")})
	c.cfg.KnowsLeader = func() bool { return true }
	for _, path := range []string{"/v1/groups?sort=lag&limit=2", "/v1/topics?sort=bytes&limit=2"} {
		for query, want := range map[string]string{
			"&match=three":         "0 1 next 2",
			"&match=three&after=2": "2 next ",
			"&match=three&after=9": "next ",
			"&after=4996":          "4996 4997 next 4998",
			"&after=4998":          "4998 4999 next ",
		} {
			w, got := answerTo(c, local("GET", path+query, "")), ""
			var p page[struct{ Group, Topic string }]
			if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil || w.Code != 200 {
				t.Fatalf("%s%s: %d %s", path, query, w.Code, w.Body)
			}
			for _, item := range p.Items {
				got += item.Group + item.Topic + " "
			}
			if got += "next " + p.Next; got != want {
				t.Errorf("%s%s: %q, want %q", path, query, got, want)
			}
		}
	}
}
