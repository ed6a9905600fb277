package adminclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/api"
)

// catalogBatch is how many topics or groups one request changes, and so one Raft entry. deletionBatch is lower, because
// each deletion looks at all offsets, and no send is applied meanwhile.
const catalogBatch, deletionBatch = 500, 20

type catalogOperation = api.Operation[api.CatalogChange, []api.CatalogRefusal]

// Check returns all that Apply would refuse.
func (p *Plan) Check(ctx context.Context) ([]api.CatalogRefusal, error) {
	all := slices.Clone(p.refusals)
	for broker, batch := range p.batches {
		refusals, err := p.send(ctx, broker, api.CheckCatalog, batch)
		if err != nil {
			return nil, brokerResponseOf(err)
		}
		all = append(all, refusals...)
	}
	return all, nil
}

// Apply deletes consumer groups and topics, and then stores topics and consumer groups. It ends at the first batch that
// fails or is refused, and the earlier batches stay. A new plan then completes the change.
func (p *Plan) Apply(ctx context.Context) ([]api.CatalogRefusal, error) {
	if len(p.refusals) > 0 {
		return p.refusals, nil
	}
	for broker, batch := range p.batches {
		refusals, err := p.send(ctx, broker, api.ChangeCatalog, batch)
		if err != nil || len(refusals) > 0 {
			return refusals, brokerResponseOf(err)
		}
	}
	return nil, p.finish(ctx)
}

// send checks or stores a batch in a broker group.
func (p *Plan) send(
	ctx context.Context, broker string, op *catalogOperation, batch api.CatalogChange,
) (refusals []api.CatalogRefusal, err error) {
	if refusals := p.unknownToLeader(ctx, broker, batch); len(refusals) > 0 {
		return refusals, nil
	}
	single := p.only != nil
	if single && len(batch.Topics) > 0 && p.have.levels[broker] < command.LevelNamedSettings {
		return p.sendTopicAsRocketMQ(ctx, broker, batch.Topics[0], op.Changes)
	}
	err = Operate(ctx, p.a, broker, op, batch, &refusals)
	if single && len(batch.Groups) > 0 && op.Changes && lacksCatalog(err) {
		return nil, p.sendGroupAsRocketMQ(ctx, broker, batch.Groups[0].Group)
	}
	if p.have.levels[broker] < command.LevelNamedSettings {
		for i := range refusals {
			completeOlderRefusal(&refusals[i])
		}
	}
	for _, t := range batch.Topics {
		if t.Reorder && op.Changes {
			delete(p.orders, t.TopicName)
		}
	}
	return refusals, err
}

// unknownToLeader refuses the settings that a leader of release 0.5 would drop without an error.
func (p *Plan) unknownToLeader(ctx context.Context, broker string, batch api.CatalogChange) []api.CatalogRefusal {
	const known = command.LevelNamedSettings // the highest level of that release
	var refusals []api.CatalogRefusal
	var topic string // The user may ask about this topic, and the response has the level.
	for _, g := range batch.Groups {
		if err := settings.OfGroups.Check(&settings.Group{}, &g.Group, known); err != nil {
			refusals = append(refusals, api.RefusalOf("", g.GroupName, err))
			topic = cmp.Or(g.LiteParent, record.RetryPrefix+g.GroupName)
		}
	}
	for _, t := range batch.Topics {
		if err := settings.OfTopics.Check(&settings.Topic{}, &t.Topic, known); err != nil {
			refusals = append(refusals, api.RefusalOf(t.TopicName, "", err))
			topic = t.TopicName
		}
	}
	if len(refusals) == 0 {
		return nil
	}
	_, level, err := p.a.readShare(ctx, broker, topic)
	if err != nil || level == 0 || level > known { // RocketMQ has no level, and decides for itself.
		return nil
	}
	return refusals
}

// batches yields the requests of the plan in their order, each with its broker group.
func (p *Plan) batches(yield func(broker string, batch api.CatalogChange) bool) {
	for _, parts := range []map[string]*api.CatalogChange{p.freeing, p.byBroker} {
		for _, broker := range p.have.brokers {
			for _, batch := range batchesOf(*parts[broker]) {
				batch.Hide = p.hide
				batch.Only = p.only
				if p.only != nil && len(batch.Topics) > 0 {
					batch.FurtherQueues = p.topics[0].addedAfter(broker)
				}
				if !yield(broker, batch) {
					return
				}
			}
		}
	}
}

// addedAfter counts the queues that the topic gets in the broker groups whose turn comes later.
func (t plannedTopic) addedAfter(broker string) (queues int32) {
	for _, s := range t.shares {
		if s.broker > broker {
			queues += s.growth()
		}
	}
	return queues
}

func batchesOf(c api.CatalogChange) (batches []api.CatalogChange) {
	for part := range slices.Chunk(c.DeleteGroups, deletionBatch) {
		batches = append(batches, api.CatalogChange{DeleteGroups: part})
	}
	for part := range slices.Chunk(c.DeleteTopics, deletionBatch) {
		batches = append(batches, api.CatalogChange{DeleteTopics: part})
	}
	for part := range slices.Chunk(c.Topics, catalogBatch) {
		batches = append(batches, api.CatalogChange{Catalog: api.Catalog{Topics: part}})
	}
	for part := range slices.Chunk(c.Groups, catalogBatch) {
		batches = append(batches, api.CatalogChange{Catalog: api.Catalog{Groups: part}})
	}
	return batches
}

// finish does what follows when each broker group has stored its part.
func (p *Plan) finish(ctx context.Context) (unplaced error) {
	for _, topic := range slices.Sorted(maps.Keys(p.orders)) {
		var err error
		if hasOnlyNames(p.have.Placement) {
			err = p.a.atNameServers(ctx, orderChange(topic, p.orders[topic]))
		} else {
			err = p.a.putOrder(ctx, p.have.Home, topic, p.orders[topic])
		}
		if err != nil {
			return fmt.Errorf("order of topic %s: %w", topic, brokerResponseOf(err))
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(p.moves)) {
		if err := p.a.moveNow(ctx, topic, p.moves[topic]); err != nil {
			unplaced = errors.Join(unplaced, fmt.Errorf("place topic %s: %w", topic, err))
		}
	}
	return unplaced
}

// moveNow makes a Move that needs no waiting, and begins any other.
func (a *Client) moveNow(ctx context.Context, topic string, on []string) error {
	m, err := a.PlanMove(ctx, topic, on, MoveOptions{New: true})
	if err == nil {
		err = m.Begin(ctx)
	}
	if err != nil {
		return err
	}
	if what, err := m.Waiting(ctx); err != nil {
		return err
	} else if what != "" {
		return fmt.Errorf("it waits for %s: repeat the command then", what)
	}
	return m.Finish(ctx)
}

// refusal is a leader's refusal as an error.
type refusal api.CatalogRefusal

func (r refusal) Error() string        { return r.Reason }
func (r refusal) Is(target error) bool { return r.Hides && target == settings.ErrHidden }

// firstRefusal turns the result of Check or Apply into one error. A refusal becomes a settings.Error.
func firstRefusal(refusals []api.CatalogRefusal, err error) error {
	if len(refusals) == 0 {
		return err
	}
	return &settings.Error{Key: refusals[0].Key, Err: refusal(refusals[0])}
}
