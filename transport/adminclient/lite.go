package adminclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"raftmq/fsm/settings"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// LiteService lists, reads and resets lite topics. It asks all shares of the parent topic, because a name leaves its
// earlier messages behind when the shares change.
type LiteService struct{ client *Client }

// Lite returns the client's LiteService.
func (a *Client) Lite() LiteService { return LiteService{a} }

// ErrNoLiteTopic means that a lite topic has no stored message.
var ErrNoLiteTopic = errors.New("has no lite topic")

func noLiteTopic(s api.LiteScope) error {
	return fmt.Errorf("topic %s %w %s", s.Topic, ErrNoLiteTopic, s.Name)
}

// IsParent reports whether a topic exists, has the type LITE, and may be seen. It needs only one broker group.
func (svc LiteService) IsParent(ctx context.Context, topic string) (bool, error) {
	p, err := svc.client.Placement(ctx, topic)
	if err != nil {
		return false, unlessRefused(err)
	}
	for _, share := range p.Shares {
		if share.MessageType == settings.Lite {
			return true, nil
		}
	}
	if len(p.BrokerGroups) != 1 { // Several brokers without a placement are RocketMQ's.
		return false, nil
	}
	attributes, err := svc.client.Attributes(ctx, p.Home, topic)
	if errors.As(err, new(*json.SyntaxError)) { // Only RocketMQ writes bodies that are no strict JSON.
		return false, nil
	}
	return attributes.MessageType == settings.Lite, unlessRefused(err)
}

// unlessRefused drops a refusal that a repetition would get again. The caller's next request reports its cause.
func unlessRefused(err error) error {
	passing := answered(err, remoting.ResponseServiceNotAvailable, remoting.ResponseSystemBusy)
	if errors.As(err, new(*client.ResponseError)) && !passing {
		return nil
	}
	return err
}

// IsBound reports whether a consumer group reads the lite topics of a topic, and not its queues.
func (svc LiteService) IsBound(ctx context.Context, group, topic string) (bool, error) {
	isParent, err := svc.IsParent(ctx, topic)
	if !isParent {
		return false, err
	}
	parent, err := svc.ParentOf(ctx, group)
	return parent == topic, unlessRefused(err)
}

// ParentOf returns the lite-parent of a consumer group, or "". It does without the broker groups that are down.
func (svc LiteService) ParentOf(ctx context.Context, group string) (string, error) {
	brokers, err := svc.client.allCovered(new(Coverage).Allow(ctx))
	if err != nil {
		return "", err
	}
	config, err := svc.client.anySettings(ctx, brokers, group)
	if err != nil || config == nil {
		return "", err
	}
	return config.Settings().LiteParent, nil
}

// liteRefusal gives a leader's refusal the type that tells commands and HTTP routes what it means.
func liteRefusal(topic string, err error) error {
	if missing := NoTopic(topic); errors.Is(err, remark(missing.Error())) {
		return missing
	}
	return asRefusal(err)
}

// LiteTopicPage is a page of lite topics. A name has a row for each broker group that has messages of it.
type LiteTopicPage struct {
	Items []api.LiteTopic `json:"items"`
	Total int             `json:"total"`
	Next  string          `json:"next,omitempty"`
}

// List returns a page. after is empty, or the Next of the previous page.
func (svc LiteService) List(ctx context.Context, req api.LiteListRequest, after string) (LiteTopicPage, error) {
	if after != "" {
		lag, name, _ := strings.Cut(after, ":")
		n, err := strconv.ParseInt(lag, 10, 64)
		if err != nil || name == "" {
			return LiteTopicPage{}, fmt.Errorf("%.80q %w", after, ErrCursor)
		}
		req.After = api.LiteCursor{Name: name, Lag: n}
	}
	brokers, err := svc.client.holders(ctx, req.Topic)
	if err != nil {
		return LiteTopicPage{}, err
	}
	pages := make([]api.LitePage, len(brokers))
	err = each(brokers, func(i int, broker string) error {
		return Operate(ctx, svc.client, broker, api.ListLiteTopics, req, &pages[i])
	})
	page := mergeLitePages(pages, req)
	if err == nil && req.Name != "" && page.Total == 0 {
		err = noLiteTopic(req.LiteScope)
	}
	return page, liteRefusal(req.Topic, err)
}

// mergeLitePages exceeds the limit rather than separate rows that have the same cursor.
func mergeLitePages(pages []api.LitePage, req api.LiteListRequest) LiteTopicPage {
	merged := LiteTopicPage{Items: []api.LiteTopic{}}
	var rows []api.ListedLiteTopic
	more := false
	for _, page := range pages {
		rows = append(rows, page.Topics...)
		merged.Total += page.Total
		more = more || page.More
	}
	compare := func(x, y api.ListedLiteTopic) int {
		if req.ByLag && x.Cursor.Lag != y.Cursor.Lag {
			return cmp.Compare(y.Cursor.Lag, x.Cursor.Lag)
		}
		return cmp.Compare(x.Name, y.Name)
	}
	slices.SortStableFunc(rows, compare)
	for i, row := range rows {
		if i >= max(req.Limit, 1) && compare(rows[i-1], row) != 0 {
			return merged
		}
		merged.Items = append(merged.Items, row.LiteTopic)
		merged.Next = fmt.Sprint(row.Cursor.Lag, ":", row.Name)
	}
	if !more {
		merged.Next = ""
	}
	return merged
}
