package guest

import (
	"context"
	"maps"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

// deletedTime is how long a node remembers a deleted topic. It may become the leader before the route is removed.
const deletedTime = 10 * time.Minute

// recentTopics has the time at which this cluster was last seen to have each topic.
type recentTopics map[string]time.Time

func (r recentTopics) note(shares map[string]ownShare) {
	now := time.Now()
	for topic := range shares {
		r[topic] = now
	}
}

func (r recentTopics) forgetOld() {
	maps.DeleteFunc(r, func(_ string, seen time.Time) bool { return time.Since(seen) > deletedTime })
}

// listedTopics names the topics that the name server has under an entry's names. It may omit the entry's own topics.
func (r *registration) listedTopics(ctx context.Context, e entry) ([]string, error) {
	resp, err := r.ask(ctx, remoting.NewRequest(remoting.RequestGetTopicsByCluster, nil, "cluster", e.ClusterName))
	if resp != nil && resp.Code == remoting.ResponseSystemError { // The name server has enableTopicList=false.
		return r.routedTopics(ctx, e)
	}
	if err != nil {
		return nil, err
	}
	var listed remoting.TopicList
	err = listed.Decode(resp.Body)
	return listed.TopicList, err
}

// routedTopics is listedTopics without a list. It reads the routes of the recent topics, and the route that shows a
// rival.
func (r *registration) routedTopics(ctx context.Context, e entry) (topics []string, err error) {
	isOwn := func(q remoting.QueueData) bool { return q.BrokerName == e.BrokerName }
	for _, topic := range slices.AppendSeq([]string{record.SelfTestTopic}, maps.Keys(e.recent)) {
		if e.keeps(topic) {
			continue
		}
		route, err := r.route(ctx, topic)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(route.QueueDatas, isOwn) {
			topics = append(topics, topic)
		}
	}
	return topics, nil
}
