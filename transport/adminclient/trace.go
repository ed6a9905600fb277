package adminclient

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// TraceService finds out what each consumer group has done with a message.
type TraceService struct{ client *Client }

// Traces returns the client's TraceService.
func (a *Client) Traces() TraceService { return TraceService{a} }

// Trace is what is known of a message's way.
type Trace struct {
	Message Message `json:"message"`
	// Sent is what its producer has written to the trace topic, nil if it does not trace.
	Sent   *TraceSend   `json:"sent,omitempty"`
	Groups []TraceGroup `json:"groups"`
	// MoreGroups is how many others there are, of which nothing was asked.
	MoreGroups int `json:"moreGroups,omitempty"`
	// RecordsRefused: the user may not read the trace topic, so Sent and the groups' deliveries are missing.
	RecordsRefused bool `json:"recordsRefused,omitempty"`
}

// TraceSend is a producer's record of a send.
type TraceSend struct {
	Group      string    `json:"group"`
	Client     string    `json:"client,omitempty"`
	At         time.Time `json:"at"`
	TookMillis int64     `json:"tookMillis"`
	Success    bool      `json:"success"`
}

// States of a message in a group.
const (
	StateConsumed = remoting.StateConsumed
	StateWaiting  = remoting.StateWaiting
	StateInFlight = remoting.StateInFlight
	StateSkipped  = remoting.StateSkipped
	StateRetrying = remoting.StateRetrying
	StateFiltered = remoting.StateFiltered
	StateDead     = "dead letter" // it was sent back too often
)

// TraceGroup is how far one group is with the message.
type TraceGroup struct {
	Group   string `json:"group"`
	State   string `json:"state"`
	Retries int    `json:"retries,omitempty"`
	// DeadLettersRefused: the user may not read the group's dead letters, so the message may be one whatever State is.
	DeadLettersRefused bool `json:"deadLettersRefused,omitempty"`
	// Deliveries are what its consumers have written to the trace topic.
	Deliveries []TraceDelivery `json:"deliveries,omitempty"`
	// Interventions are what operators have done with the message.
	Interventions []api.Intervention `json:"interventions,omitempty"`
}

// TraceDelivery is a consumer's record of one delivery.
type TraceDelivery struct {
	Client     string    `json:"client,omitempty"`
	At         time.Time `json:"at"`
	TookMillis int64     `json:"tookMillis"` // -1: it did not end yet
	Success    bool      `json:"success"`
}

// Get follows the message with an id, as MessageService.ByID finds it, through the groups that consume its topic.
func (svc TraceService) Get(ctx context.Context, id, topic string) (*Trace, error) {
	found, err := svc.client.Messages().ByID(ctx, id, topic)
	if err != nil {
		return nil, err
	}
	t := &Trace{Message: found[0], Groups: []TraceGroup{}}
	first := t.Message.FirstTopic()
	brokers, err := svc.client.holders(ctx, first)
	if err != nil {
		return nil, err
	}
	names, err := svc.client.groupsOf(ctx, brokers, first)
	if err != nil {
		return nil, err
	}
	if len(names) > lagsShown {
		t.MoreGroups = len(names) - lagsShown
		names = names[:lagsShown]
	}
	brokers = union(brokers, []string{t.Message.broker}) // Its topic may have moved away.
	for _, name := range names {
		t.Groups = append(t.Groups, TraceGroup{Group: name})
	}
	var delayed []Message // copies that wait, or have waited, for a retry
	if key := t.Message.UniqueKey(); key != "" {
		if delayed, err = svc.client.Messages().byKey(ctx, brokers, record.ScheduleTopic, key, time.Time{}, time.Time{},
			MaxByKey); err != nil {
			return nil, err
		}
		records, err := svc.client.WithBodyLimit(0).Messages().ByKey(ctx, record.TraceTopic,
			key, time.Time{}, time.Time{}, MaxByKey)
		if t.RecordsRefused = answered(err, remoting.ResponseNoPermission); err != nil && !t.RecordsRefused {
			return nil, err
		}
		t.read(records, key)
	}
	return t, each(t.Groups, func(i int, _ TraceGroup) error {
		return svc.follow(ctx, brokers, t, &t.Groups[i], delayed)
	})
}

// follow finds out how far a group is with the message.
func (svc TraceService) follow(
	ctx context.Context, brokers []string, t *Trace, g *TraceGroup, delayed []Message,
) error {
	m := &t.Message
	if err := svc.client.InFlight().addInterventions(ctx, brokers, m, g); err != nil {
		return err
	}
	// An orderly consumer sends its dead letters to any broker group that has its retry topic.
	if svc.client.cluster.Several() {
		more, _ := svc.client.holders(ctx, record.DLQPrefix+g.Group) // A refusal shows again below.
		brokers = union(brokers, more)
	}
	if key := m.UniqueKey(); key != "" {
		dead, err := svc.client.Messages().byKey(ctx, brokers, record.DLQPrefix+g.Group, key, time.Time{},
			time.Time{}, MaxByKey)
		if answered(err, remoting.ResponseNoPermission) {
			g.DeadLettersRefused = true
		} else if err != nil {
			return err
		}
		retried, err := svc.client.Messages().byKey(ctx, brokers, record.RetryPrefix+g.Group, key, time.Time{},
			time.Time{}, MaxByKey)
		if err != nil {
			return err
		}
		ofAnother := func(m Message) bool {
			owner := record.RetryOwner([]byte(m.Topic), m.Journey())
			return owner != nil && string(owner) != g.Group
		}
		retried = slices.DeleteFunc(retried, ofAnother)
		waiting := -len(retried)
		popRetries := record.PopRetryTopic(g.Group, m.FirstTopic())
		if len(retried) == 0 && record.ValidTopic(popRetries) {
			retried, err = svc.client.Messages().byKey(ctx, brokers, popRetries, key, time.Time{}, time.Time{},
				MaxByKey)
			if err != nil && !answered(err, remoting.ResponseNoPermission) {
				return err
			}
			retried = slices.DeleteFunc(retried, ofAnother)
		}
		g.Retries = len(retried)
		for _, d := range delayed {
			if d.Properties[record.PropertyRealTopic] == record.RetryPrefix+g.Group {
				waiting++
			}
		}
		switch {
		case len(dead) > 0 && (len(retried) == 0 || !retried[len(retried)-1].Stored.After(dead[len(dead)-1].Stored)):
			return svc.followDeadLetter(ctx, brokers, t, g, &dead[len(dead)-1])
		case waiting > 0:
			g.State = StateRetrying
			return nil
		case len(retried) > 0:
			m = &retried[len(retried)-1]
		}
	}
	return svc.locate(ctx, t, g, m)
}

// followDeadLetter sets the state of a message whose last copy for a consumer group is a dead letter. A resend may have
// returned that dead letter to its lite topic.
func (svc TraceService) followDeadLetter(
	ctx context.Context, brokers []string, t *Trace, g *TraceGroup, dead *Message,
) error {
	g.State = StateDead
	if dead.Properties[record.PropertyLiteTopic] == "" {
		return nil
	}
	copies, err := svc.client.Messages().byKey(ctx, brokers, dead.FirstTopic(), dead.UniqueKey(), time.Time{},
		time.Time{}, MaxByKey)
	if err != nil || len(copies) == 0 || !copies[len(copies)-1].Stored.After(dead.Stored) {
		return err
	}
	return svc.locate(ctx, t, g, &copies[len(copies)-1])
}

// locate sets a group's state from where it is in the queue of m, which is the message or its last retry.
func (svc TraceService) locate(ctx context.Context, t *Trace, g *TraceGroup, m *Message) (err error) {
	if g.State, err = svc.stateAt(ctx, m.broker, g.Group, m); err != nil {
		return err
	}
	switch {
	case g.State == StateSkipped && slices.ContainsFunc(g.Deliveries, func(d TraceDelivery) bool { return d.Success }):
		g.State = StateConsumed // before the reset, which came before its commit or went back and forth
	case g.State == StateWaiting && g.Retries > 0:
		g.State = StateRetrying
	case g.State == StateConsumed, g.State == StateInFlight:
		return svc.checkFiltered(ctx, m.broker, t, g)
	}
	return nil
}

// stateAt asks a broker group how far a consumer group is with a message. Of an earlier release only the offset tells.
func (svc TraceService) stateAt(ctx context.Context, broker, group string, m *Message) (string, error) {
	resp, err := svc.client.ask(ctx, broker, remoting.RequestGetConsumeStats, nil, "consumerGroup", group, "topic",
		m.Topic,
		remoting.StateQueueField, itoa(m.Queue), remoting.StateOffsetField, itoa(m.Offset))
	if err == nil && resp.GetString(remoting.StateField) != "" {
		return resp.GetString(remoting.StateField), nil
	}
	if err != nil && m.Properties[record.PropertyLiteTopic] != "" { // The queue's offset may mean nothing.
		return "", err
	}
	offset, _, err := svc.client.Offsets().committed(ctx, broker, group, m.Topic, m.Queue)
	if offset > m.Offset {
		return StateConsumed, err
	}
	return StateWaiting, err
}

// checkFiltered changes the state if the group's consumers do not get the message's tag.
func (svc TraceService) checkFiltered(ctx context.Context, broker string, t *Trace, g *TraceGroup) error {
	if len(g.Deliveries) > 0 || g.Retries > 0 {
		return nil
	}
	as := &Group{Group: g.Group}
	if err := svc.client.connections(ctx, broker, as); err != nil {
		return err
	}
	for _, s := range as.Subscriptions {
		if s.Topic == t.Message.FirstTopic() && s.Type == remoting.ExpressionTag &&
			!TagMatches(s.Expression, t.Message.Tag) {
			g.State = StateFiltered
		}
	}
	return nil
}

// TagMatches applies a TAG expression: "*", or tags joined by "||".
func TagMatches(expression, tag string) bool {
	if expression = strings.TrimSpace(expression); expression == "" || expression == "*" {
		return true
	}
	return slices.ContainsFunc(strings.Split(expression, "||"), func(t string) bool {
		return strings.TrimSpace(t) == tag
	})
}

// read takes what messages of the trace topic say of the message with a client's id. Their bodies have records that end
// with \x02, of fields that are separated by \x01 (RocketMQ TraceDataEncoder).
func (t *Trace) read(messages []Message, id string) {
	type delivery struct {
		group string
		TraceDelivery
	}
	deliveries := map[string]*delivery{} // by request id
	began := func(request string) *delivery {
		d := deliveries[request]
		if d == nil {
			d = &delivery{TraceDelivery: TraceDelivery{TookMillis: -1}}
			deliveries[request] = d
		}
		return d
	}
	for _, m := range messages {
		for text := range strings.SplitSeq(m.Body, "\x02") {
			f := append(strings.Split(text, "\x01"), make([]string, 15)...) // older clients write fewer
			switch {
			case f[0] == "Pub" && f[5] == id:
				t.Sent = &TraceSend{
					Group:      f[3],
					Client:     f[14],
					At:         millis(f[1]),
					TookMillis: number(f[10]),
					Success:    f[13] == "true",
				}
			case f[0] == "SubBefore" && f[5] == id:
				d := began(f[4])
				d.group, d.Client, d.At = f[3], f[8], millis(f[1])
			case f[0] == "SubAfter" && f[2] == id:
				d := began(f[1])
				d.TookMillis, d.Success = number(f[3]), f[4] == "true"
				if d.group == "" {
					d.group, d.At = f[8], millis(f[7])
				}
			}
		}
	}
	for _, d := range deliveries {
		if i := slices.IndexFunc(t.Groups, func(g TraceGroup) bool { return g.Group == d.group }); i >= 0 {
			t.Groups[i].Deliveries = append(t.Groups[i].Deliveries, d.TraceDelivery)
		}
	}
	for _, g := range t.Groups {
		slices.SortFunc(g.Deliveries, func(x, y TraceDelivery) int {
			return cmp.Or(x.At.Compare(y.At), cmp.Compare(x.Client, y.Client))
		})
	}
}

func number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return -1
	}
	return n
}

func millis(text string) time.Time { return time.UnixMilli(max(0, number(text))) }
