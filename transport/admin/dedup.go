package admin

import (
	"context"
	"encoding/json"
	"strconv"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

// Dedup is a topic's window for retried sends, and what the leader has counted since it started.
type Dedup struct {
	WindowMillis int64 `json:"dedupWindowMillis"`
	Dropped      int64 `json:"duplicatesDropped"`
	InDoubt      int64 `json:"storedInDoubt"`
}

// Dedup asks the leader of a broker group about a topic. A broker that does not know the request has no window.
func (a *Admin) Dedup(ctx context.Context, broker, topic string) (d Dedup, err error) {
	resp, err := a.ask(ctx, broker, remoting.RequestGetTopicConfig, nil, "topic", topic)
	if answered(err, remoting.ResponseRequestCodeNotSupported) {
		return d, nil
	} else if err != nil {
		return d, err
	}
	var body struct {
		Attributes map[string]string `json:"attributes"`
	}
	if err := json.Unmarshal(resp.Body, &body); err != nil {
		return d, err
	}
	// Absent values are 0.
	window, _ := record.ParseDedupWindow(body.Attributes[record.DedupAttribute])
	d.WindowMillis = window.Milliseconds()
	d.Dropped, _ = strconv.ParseInt(resp.GetString(remoting.DuplicatesField), 10, 64)
	d.InDoubt, _ = strconv.ParseInt(resp.GetString(remoting.InDoubtField), 10, 64)
	return d, nil
}
