package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// consumeLite is "consume" for one lite topic, or for a bound consumer group.
func (p *printer) consumeLite(ctx context.Context) error {
	o := p.o
	req := api.LiteReadRequest{LiteScope: api.LiteScope{Topic: o.topic, Name: o.liteTopic}}
	switch {
	case o.withoutGroup && o.from == cli.FromLast:
		req.Last = new(int64)
	case o.withoutGroup:
	case o.from == cli.FromLast:
		return errors.New("--from last does not apply, because a consumer group begins each lite topic at its first " +
			"message; raftmq group reset --to last skips the stored messages")
	case o.noCommit && o.liteTopic == "":
		return fmt.Errorf("consumer group %s reads lite topics, so --no-commit needs --lite-topic", o.group)
	default:
		req.Group = o.group
	}
	reader := adminclient.New(p.s.Cluster).Lite().Reader(req, !o.noCommit)
	return p.readLite(ctx, reader, func(m *adminclient.Message) bool { return adminclient.TagMatches(o.tag, m.Tag) })
}

// tailLite is "tail" for one lite topic.
func (o *tailOptions) tailLite(ctx context.Context, p *printer) error {
	a := adminclient.New(p.s.Cluster)
	if err := p.s.Begin(ctx, time.Minute, func(ctx context.Context) error {
		_, err := a.Lite().IsParent(ctx, o.topic) // It shows whether the cluster can be reached.
		return err
	}); err != nil {
		return err
	}
	req := api.LiteReadRequest{LiteScope: api.LiteScope{Topic: o.topic, Name: o.liteTopic}, Last: new(int64(o.last))}
	return p.readLite(ctx, a.Lite().Reader(req, false), o.filter.Matches)
}

// readLite prints the wanted messages of a reader, and commits them also after an interrupt.
func (p *printer) readLite(
	ctx context.Context, reader *adminclient.LiteReader, wanted func(*adminclient.Message) bool,
) error {
	ctx, p.end = context.WithCancel(ctx)
	defer p.end()
	p.last = time.Now()
	err := p.followLite(ctx, reader, wanted)
	committing, cancel := context.WithTimeout(context.WithoutCancel(ctx), cli.AdminTime)
	defer cancel()
	return cmp.Or(err, reader.Commit(committing))
}

func (p *printer) followLite(
	ctx context.Context, reader *adminclient.LiteReader, wanted func(*adminclient.Message) bool,
) error {
	warned := false
	for limit := tailTry; ; {
		began := time.Now()
		try, cancel := client.WithPatience(ctx, limit)
		batches, err := reader.Next(try)
		cancel()
		if err == nil {
			warned = false
		} else if len(batches) > 0 && !warned && ctx.Err() == nil {
			warned = true
			p.s.Warn(fmt.Sprintf("a share cannot be read, so older messages of a lite topic that has moved may be "+
				"missing or come later: %v", err))
		}
		for _, b := range batches {
			n, err := p.printWanted(b.Messages, wanted)
			reader.Finish(b, n)
			if err != nil {
				return err
			}
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, adminclient.ErrNoTopic), errors.Is(err, adminclient.ErrOldNode),
			errors.As(err, new(*client.Refusal)), cli.AnsweredWith(err, remoting.ResponseNoPermission):
			return err
		case len(batches) == 0 && p.idle > 0 && time.Since(p.last) > p.idle:
			return err // All-Or-Aloud
		case err != nil:
			limit = min(limit+tailTry, cli.AdminTime) // The link may be slow.
			p.s.Failed(ctx, err)
			cli.Sleep(ctx, cli.RetryPause)
		case len(batches) == 0:
			limit = tailTry
			p.s.Works()
			cli.Sleep(ctx, min(tailPause+10*time.Since(began), tailTry)) // The leader may look at a million names.
		}
	}
}

// printWanted returns how many of the first messages it has printed or passed over.
func (p *printer) printWanted(messages []adminclient.Message, wanted func(*adminclient.Message) bool) (int, error) {
	for i := range messages {
		if !wanted(&messages[i]) {
			continue
		}
		if n, err := p.print(messages[i : i+1]); n == 0 {
			return i, err
		}
	}
	return len(messages), nil
}
