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

// InFlightService lists and moves the messages that a consumer group has begun and not finished.
type InFlightService struct{ client *Client }

// InFlight returns the client's InFlightService.
func (a *Client) InFlight() InFlightService { return InFlightService{a} }

// InFlightPage is a page of the messages that a group has begun and not finished, the oldest of a broker group first.
type InFlightPage struct {
	Group    string                `json:"group"`
	Messages []api.InFlightMessage `json:"messages"`
	// Next asks for the next page. It is empty on the last one.
	Next string `json:"next,omitempty"`
}

// List returns up to limit messages, of one client unless that is empty. from is empty, or the Next of a page.
func (svc InFlightService) List(ctx context.Context, group, clientID, from string, limit int) (InFlightPage, error) {
	all := InFlightPage{Group: group, Messages: []api.InFlightMessage{}}
	brokers, err := svc.client.allCovered(ctx)
	if err != nil {
		return all, err
	}
	mayLack := len(brokers) - 1 // One broker group must know the consumer group.
	req := api.InFlightRequest{Group: group, Client: clientID}
	if from != "" {
		position, broker, _ := strings.Cut(from, "@")
		first := slices.Index(brokers, broker)
		if req.From, err = strconv.ParseInt(position, 10, 64); err != nil || first < 0 || req.From < 0 {
			return all, refusalf("%.100q does not name a page of this list; use the end of the previous page", from)
		}
		brokers = brokers[first:]
	}
	for _, broker := range brokers {
		var page api.InFlightPage
		req.Limit = limit - len(all.Messages)
		if req.Limit > 0 {
			err := Operate(ctx, svc.client, broker, api.ListInFlight, req, &page)
			if lacksGroup(err) && mayLack > 0 {
				mayLack--
			} else if err != nil {
				return all, asRefusal(err)
			}
		}
		all.Messages = append(all.Messages, page.Messages...)
		req.From = 0
		if page.Next > 0 || req.Limit <= 0 {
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
func (svc InFlightService) Release(ctx context.Context, req api.InterventionRequest) (api.Intervened, error) {
	return svc.intervene(ctx, api.ReleaseMessages, req)
}

// DeadLetter makes an in-flight message a dead letter.
func (svc InFlightService) DeadLetter(ctx context.Context, req api.InterventionRequest) (api.Intervened, error) {
	return svc.intervene(ctx, api.DeadLetterMessage, req)
}

// intervention is an operation that moves in-flight messages.
type intervention = *api.Operation[api.InterventionRequest, api.Intervened]

// intervene acts in the broker groups that are not down. A single message needs only the broker group that has it.
func (svc InFlightService) intervene(
	ctx context.Context, op intervention, req api.InterventionRequest,
) (api.Intervened, error) {
	var coverage Coverage
	done, err := svc.findAndIntervene(coverage.Allow(ctx), op, req)
	missing := missingError(coverage.Missing())
	switch {
	case err != nil:
		return done, coverage.Explain(err)
	case req.ID == "" && len(missing) > 0:
		return done, fmt.Errorf("%w; messages released in the other broker groups: %d", missing, done.Released)
	}
	return done, nil
}

// findAndIntervene takes an ID or a UniqueKey of the list.
func (svc InFlightService) findAndIntervene(
	ctx context.Context, op intervention, req api.InterventionRequest,
) (api.Intervened, error) {
	done, err := svc.interveneEverywhere(ctx, op, req)
	if err != nil || done != (api.Intervened{}) {
		return done, err
	}
	what := fmt.Sprintf("popped message that client %.200q holds", req.Client)
	if req.ID != "" {
		what = fmt.Sprintf("message with the id %.100q that is popped or blocks a queue pulled in order", req.ID)
		req.ID, err = storedID(req.ID, func(from string, found func(stored, unique string)) string {
			list, _ := svc.List(ctx, req.Group, "", from, api.MaxInFlightPage)
			for _, m := range list.Messages {
				found(m.ID, m.UniqueKey)
			}
			return list.Next
		})
	}
	if req.ID != "" {
		done, err = svc.interveneEverywhere(ctx, op, req)
	}
	if err == nil && done == (api.Intervened{}) {
		err = refusalf("group %s has no %s; see %s", req.Group, what, suggest.Command("group in-flight", req.Group))
	}
	return done, err
}

func (svc InFlightService) interveneEverywhere(
	ctx context.Context, op intervention, req api.InterventionRequest,
) (all api.Intervened, _ error) {
	responses, err := OperateEverywhere(ctx, svc.client, op, req)
	for _, one := range responses {
		all.Released += one.Released
		all.DeadLetters += one.DeadLetters
	}
	return all, err
}

// addInterventions adds to a trace what operators have done with its message in a group.
func (svc InFlightService) addInterventions(ctx context.Context, brokers []string, m *Message, g *TraceGroup) error {
	req := api.InterventionRequest{Group: g.Group}
	req.ID = cmp.Or(m.UniqueKey(), m.Properties[record.PropertyOriginMessageID], m.ID)
	for _, broker := range brokers {
		var found []api.Intervention
		err := Operate(ctx, svc.client, broker, api.ListInterventions, req, &found)
		if err != nil && !errors.Is(err, ErrOldNode) && !answered(err, remoting.ResponseNoPermission) {
			return err
		}
		g.Interventions = append(g.Interventions, found...)
	}
	return nil
}
