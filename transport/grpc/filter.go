package grpc

import (
	"cmp"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/membership/clients"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

// maxExpression bounds a filter expression.
const maxExpression = 64 << 10

// filter is what a consumer wants of a topic. An empty expression matches all messages.
type filter struct {
	SQL        bool   `json:"sql,omitempty"`
	Expression string `json:"expression,omitempty"`
}

func filterOf(e *pb.FilterExpression) (filter, error) {
	f := filter{SQL: e.GetType() == pb.FilterType_SQL, Expression: strings.TrimSpace(e.GetExpression())}
	switch {
	case e.GetType() < 0 || e.GetType() > pb.FilterType_SQL:
		return f, fail(pb.Code_ILLEGAL_FILTER_EXPRESSION, "the filter's type is %s, allowed are TAG and SQL", e.Type)
	case len(e.GetExpression()) > maxExpression:
		return f, fail(pb.Code_ILLEGAL_FILTER_EXPRESSION, "the filter has %d bytes, allowed are %d",
			len(e.Expression), maxExpression)
	case f.Expression == "" || f.Expression == "*":
		return filter{}, nil
	}
	f.Expression = strings.Clone(f.Expression)
	return f, nil
}

// subscription compiles a filter. Tags are compared by their text too: unlike a remoting client, a gRPC client does not
// drop a message whose tag only has the same hash code.
func (s *Server) subscription(topic string, f filter) (*clients.Subscription, error) {
	sub := &clients.Subscription{
		Topic:          topic,
		SubString:      cmp.Or(f.Expression, "*"),
		ExpressionType: "TAG",
		Version:        s.messaging.Now().UnixMilli(),
	}
	switch {
	case f.Expression == "":
	case f.SQL:
		sub.ExpressionType = "SQL92"
		compiled, err := s.messaging.Compile([]byte(sub.ExpressionType), []byte(f.Expression))
		if err != nil {
			return nil, fail(pb.Code_ILLEGAL_FILTER_EXPRESSION, "%v", err)
		}
		sub.MatchProperties = compiled.Properties
	default:
		for tag := range strings.SplitSeq(f.Expression, "||") {
			if tag = strings.TrimSpace(tag); tag != "" {
				sub.Tags, sub.Codes = append(sub.Tags, tag), append(sub.Codes, record.JavaHash(tag))
			}
		}
		if len(sub.Tags) == 0 {
			return nil, fail(pb.Code_ILLEGAL_FILTER_EXPRESSION, "the filter %s names no tag", shown(f.Expression))
		}
		sub.Match = record.NewTagFilter(sub.Codes).Match
		sub.MatchProperties = func(properties []byte) bool {
			tag, _ := record.Property(properties, record.PropertyTags)
			return slices.Contains(sub.Tags, string(tag))
		}
	}
	return sub, nil
}
