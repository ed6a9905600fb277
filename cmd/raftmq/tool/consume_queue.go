package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/record"
	"raftmq/transport/adminclient"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	// pullPark is how long a pull of "consume" may be parked: short, so that a leader that hangs is noticed.
	pullPark    = time.Second
	pullTimeout = pullPark + cli.Patience/2
	pullMax     = 32
)

// queueReader reads one queue.
type queueReader struct {
	p      *printer
	broker string
	id     int
	offset int64 // next to pull; only run's goroutine uses it
	// asTool: pulls name the group of RocketMQ's tools, because a pull creates its group and counts as its consumption.
	asTool bool
	gone   atomic.Bool // its share was deleted

	mu      sync.Mutex // guards what follows
	printed int64      // next to commit
	stored  int64      // committed
}

// request is a command about this queue.
func (r *queueReader) request(code int32, ext ...string) *remoting.Command {
	cmd := &remoting.Command{Code: code}
	cmd.Set("consumerGroup", r.p.o.group)
	cmd.Set("topic", r.p.o.topic)
	cmd.Set("queueId", strconv.Itoa(r.id))
	for i := 0; i < len(ext); i += 2 {
		cmd.Set(ext[i], ext[i+1])
	}
	cmd.Set("bname", r.broker)
	return cmd
}

// findOffset asks for the group's offset, and for an end of the queue when it has none.
func (r *queueReader) findOffset(ctx context.Context, from string) error {
	var offset int64
	var err error
	missing := r.p.o.withoutGroup
	if !missing {
		offset, err = r.askOffset(ctx, remoting.RequestQueryConsumerOffset)
		missing = cli.AnsweredWith(err, remoting.ResponseQueryNotFound)
	}
	if missing {
		code := remoting.RequestGetMinOffset
		if from == cli.FromLast {
			code = remoting.RequestGetMaxOffset
		}
		offset, err = r.askOffset(ctx, code)
	}
	if err != nil {
		return err
	}
	r.offset, r.printed, r.stored = offset, offset, offset
	if missing && from == cli.FromLast {
		r.stored = -1 // The end is committed even if nothing is printed, or the next run would skip what comes between.
	}
	return nil
}

func (r *queueReader) askOffset(ctx context.Context, code int32) (int64, error) {
	// Otherwise a broker answers 0 for a queue of which it still has all messages, whatever --from says.
	resp, err := r.p.s.Cluster.InvokeRepeated(ctx, r.request(code, "setZeroIfNotFound", "false"))
	what := fmt.Sprintf("read an offset of queue %d of %s", r.id, r.p.o.topic)
	if resp, err = cli.Invoked(what, resp, err); err != nil {
		return 0, err
	}
	offset, err := strconv.ParseInt(resp.GetString("offset"), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s: answer without an offset: %w", what, err)
	}
	return offset, nil
}

// commit stores the offset after the last printed message.
func (r *queueReader) commit(ctx context.Context) error {
	r.mu.Lock()
	printed := r.printed
	due := printed != r.stored && !r.p.o.noCommit && !r.gone.Load()
	r.mu.Unlock()
	if !due {
		return nil
	}
	resp, err := r.p.s.Cluster.InvokeRepeated(ctx,
		r.request(remoting.RequestUpdateConsumerOffset, "commitOffset", strconv.FormatInt(printed, 10)))
	if _, err := cli.Invoked(fmt.Sprintf("commit the offset of queue %d of %s", r.id, r.p.o.topic), resp, err); err !=
		nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stored = printed
	return nil
}

// run pulls and prints until ctx ends.
func (r *queueReader) run(ctx context.Context) {
	for ctx.Err() == nil {
		err := r.pull(ctx)
		var refused *cli.AnswerError
		switch {
		case err == nil:
			r.p.s.Works()
			continue
		case ctx.Err() != nil:
			return
		case errors.Is(err, errOutput):
			r.p.fail(err)
			return
		case r.shareIsGone(ctx):
			return
		case errors.As(err, &refused) && refused.Code != remoting.ResponseServiceNotAvailable &&
			refused.Code != remoting.ResponseSystemBusy &&
			refused.Code != remoting.ResponseSystemError:
			r.p.fail(err)
			return
		}
		if refused != nil {
			err = fmt.Errorf("%w: %w", cli.ErrRefused, err)
		}
		r.p.s.Failed(ctx, err) // a leader change, most likely
		cli.Sleep(ctx, cli.RetryPause)
	}
}

// shareIsGone reports whether the topic is now only in other broker groups.
func (r *queueReader) shareIsGone(ctx context.Context) bool {
	route, err := r.p.s.Cluster.Route(ctx, r.p.o.topic)
	r.gone.Store(err == nil &&
		!slices.ContainsFunc(route.QueueDatas, func(q remoting.QueueData) bool { return q.BrokerName == r.broker }))
	return r.gone.Load()
}

// errOutput: printing failed; a retry would not help.
var errOutput = errors.New("print")

func (r *queueReader) pullRequest() *remoting.Command {
	cmd := r.request(remoting.RequestPullMessage,
		"queueOffset", strconv.FormatInt(r.offset, 10), "maxMsgNums", strconv.Itoa(pullMax),
		"sysFlag", strconv.Itoa(int(remoting.PullFlagSuspend|remoting.PullFlagSubscription)), "commitOffset", "0",
		"suspendTimeoutMillis", strconv.FormatInt(pullPark.Milliseconds(), 10),
		"subscription", r.p.o.tag, "subVersion", "0", "expressionType", "TAG")
	if r.asTool {
		cmd.Set("consumerGroup", adminclient.PullGroup)
	}
	return cmd
}

func (r *queueReader) pull(ctx context.Context) error {
	ctx, cancel := client.WithPatience(ctx, pullTimeout)
	defer cancel()
	resp, err := r.p.s.Cluster.InvokeLeader(ctx, r.pullRequest())
	if err == nil && resp.Code == remoting.ResponseNoPermission && r.asTool {
		r.asTool = false // the user may be allowed only its own group
		return nil
	}
	what := fmt.Sprintf("pull queue %d of %s", r.id, r.p.o.topic)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	switch resp.Code {
	case remoting.ResponseSuccess, remoting.ResponsePullNotFound, remoting.ResponsePullRetryImmediately,
		remoting.ResponsePullOffsetMoved:
	default:
		_, err := cli.Invoked(what, resp, nil)
		return err
	}
	next, err := strconv.ParseInt(resp.GetString("nextBeginOffset"), 10, 64)
	if err != nil {
		return fmt.Errorf("%s: answer without nextBeginOffset: %w", what, err)
	}
	if resp.Code == remoting.ResponsePullOffsetMoved {
		r.p.s.Warn(fmt.Sprintf("queue %d of %s: offset %d is outside of the queue, continuing at %d", r.id,
			r.p.o.topic, r.offset, next))
	}
	printed := next
	if resp.Code == remoting.ResponseSuccess {
		messages, err := decodeMessages(resp.Body, r.p.o.tag)
		if err != nil {
			return fmt.Errorf("%s at offset %d: %w", what, r.offset, err)
		}
		n, err := r.p.print(messages)
		if err != nil {
			return fmt.Errorf("%w: %w", errOutput, err)
		}
		if n < len(messages) {
			printed = messages[n].Offset
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if next < r.offset {
		r.stored = -1 // A reset may have replaced the last commit.
	}
	r.offset = next
	r.printed = printed
	return nil
}

// decodeMessages decodes the records of a pull and leaves out those whose tag was not asked for:
// brokers compare hash codes.
func decodeMessages(body []byte, tags string) ([]adminclient.Message, error) {
	messages, err := adminclient.DecodeMessages(body)
	return slices.DeleteFunc(messages,
		func(m adminclient.Message) bool { return !adminclient.TagMatches(tags, m.Tag) }), err
}

// writeMessage prints a message as the options say.
func writeMessage(w io.Writer, m *adminclient.Message, o *consumeOptions) error {
	if o.asJSON {
		text, err := result.EncodeJSON(m, "")
		if err == nil {
			_, err = w.Write(text)
		}
		return err
	}
	if o.verbose {
		head := fmt.Sprintf("queue %d offset %d %s", m.Queue, m.Offset, m.Stored.Format("2006-01-02T15:04:05.000"))
		for _, name := range slices.Sorted(maps.Keys(m.Properties)) {
			if name == record.PropertyTags || name == record.PropertyKeys {
				head += fmt.Sprintf(" %s=%s", strings.ToLower(name), result.Printable(m.Properties[name], false))
			}
		}
		if name := m.Properties[record.PropertyLiteTopic]; name != "" {
			head += " lite-topic=" + result.Printable(name, false)
		}
		if _, err := io.WriteString(w, head+": "); err != nil {
			return err
		}
	}
	body := m.Body
	if o.terminal {
		body = onTerminal(body)
	}
	_, err := io.WriteString(w, body+"\n")
	return err
}
