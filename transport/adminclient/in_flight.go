package adminclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/commitlog/suggest"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// Unfinished is a page of the messages that a group has begun and not finished, the oldest of a broker group first.
type Unfinished struct {
	Group    string                `json:"group"`
	Messages []api.InFlightMessage `json:"messages"`
	// Next asks for the next page. It is empty on the last one.
	Next string `json:"next,omitempty"`
}

// Unfinished lists up to limit messages, of one client unless that is empty. from is empty, or the Next of a page.
func (a *Client) Unfinished(ctx context.Context, group, clientID, from string, limit int) (Unfinished, error) {
	all := Unfinished{Group: group, Messages: []api.InFlightMessage{}}
	brokers, err := a.cluster.BrokerNames(ctx)
	if err != nil {
		return all, err
	}
	req := api.InFlightRequest{Group: group, Client: clientID}
	if from != "" {
		position, broker, _ := strings.Cut(from, "@")
		first := slices.Index(brokers, broker)
		if req.From, err = strconv.ParseInt(position, 10, 64); err != nil || first < 0 || req.From < 0 {
			return all, refusalf("%.100q does not name a page of this list", from)
		}
		brokers = brokers[first:]
	}
	for _, broker := range brokers {
		var page api.InFlightPage
		if req.Limit = limit - len(all.Messages); req.Limit > 0 {
			if err := Operate(ctx, a, broker, api.ListInFlight, req, &page); err != nil {
				return all, asRefusal(err)
			}
		}
		if all.Messages, req.From = append(all.Messages, page.Messages...), 0; page.Next > 0 || req.Limit <= 0 {
			all.Next = fmt.Sprint(page.Next, "@", broker)
			break
		}
	}
	return all, nil
}

func refusalf(format string, args ...any) error {
	return &client.Refusal{Code: remoting.ResponseIllegalOperation, Remark: fmt.Sprintf(format, args...)}
}

// asRefusal marks the leader's remark as one about the request, and not about the cluster's health.
func asRefusal(err error) error {
	if text, ok := errors.AsType[remark](err); ok {
		return refusalf("%s", text)
	}
	return err
}

// Release lets a message, or all that a client has, come again now.
func (a *Client) Release(ctx context.Context, req api.InterventionRequest) (api.Intervened, error) {
	return a.intervene(ctx, api.ReleaseMessages, req)
}

// DeadLetter makes an unfinished message a dead letter.
func (a *Client) DeadLetter(ctx context.Context, req api.InterventionRequest) (api.Intervened, error) {
	return a.intervene(ctx, api.DeadLetterMessage, req)
}

// intervention is an operation that moves in-flight messages.
type intervention = *api.Operation[api.InterventionRequest, api.Intervened]

// intervene takes an ID or a UniqueKey of the list.
func (a *Client) intervene(ctx context.Context, op intervention, req api.InterventionRequest) (api.Intervened, error) {
	done, err := a.interveneEverywhere(ctx, op, req)
	if err != nil || done != (api.Intervened{}) {
		return done, err
	}
	what := fmt.Sprintf("popped message that client %.200q holds", req.Client)
	if req.ID != "" {
		what = fmt.Sprintf("message with the id %.100q that is popped or blocks a queue pulled in order", req.ID)
		req.ID, err = storedID(req.ID, func(from string, found func(stored, unique string)) string {
			list, _ := a.Unfinished(ctx, req.Group, "", from, api.MaxUnfinished)
			for _, m := range list.Messages {
				found(m.ID, m.UniqueKey)
			}
			return list.Next
		})
	}
	if req.ID != "" {
		done, err = a.interveneEverywhere(ctx, op, req)
	}
	if err == nil && done == (api.Intervened{}) {
		err = refusalf("group %s has no %s; see %s", req.Group, what, suggest.Command("group in-flight", req.Group))
	}
	return done, err
}

func (a *Client) interveneEverywhere(
	ctx context.Context, op intervention, req api.InterventionRequest,
) (all api.Intervened, _ error) {
	brokers, err := a.reachAll(ctx)
	for i := 0; err == nil && i < len(brokers); i++ {
		var one api.Intervened
		err = asRefusal(Operate(ctx, a, brokers[i], op, req, &one))
		all.Released, all.DeadLetters = all.Released+one.Released, all.DeadLetters+one.DeadLetters
	}
	return all, err
}

// addInterventions adds to a trace what operators have done with its message in a group.
func (a *Client) addInterventions(ctx context.Context, brokers []string, m *Message, g *TraceGroup) error {
	req := api.InterventionRequest{Group: g.Group}
	req.ID = cmp.Or(m.UniqueKey(), m.Properties[record.PropertyOriginMessageID], m.ID)
	for _, broker := range brokers {
		var found []api.Intervention
		err := Operate(ctx, a, broker, api.ListInterventions, req, &found)
		if err != nil && !errors.Is(err, ErrOldNode) && !answered(err, remoting.ResponseNoPermission) {
			return err
		}
		g.Interventions = append(g.Interventions, found...)
	}
	return nil
}
