package storetool

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/inspect"
	"raftmq/commitlog/record"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
	"raftmq/transport/survey"

	"github.com/spf13/cobra"
)

// compareOptions are compare's flags.
type compareOptions struct {
	storeFlags
	broker  string
	every   int64
	noKeys  bool
	timeout time.Duration
	tls     cli.TLS
	user    cli.Credentials
}

func newStoreCompareCommand() *cobra.Command {
	var o compareOptions
	cmd := &cobra.Command{
		Use:   "compare DIR",
		Short: "Check that a broker serves what a store folder holds",
		Long: `Asks a broker for every record of a store folder, by message id, by key and by queue offset, and
compares the bytes. It also compares the range of each queue. The broker may be RocketMQ or RaftMQ,
running on a copy of the folder or on an import of it. Additional messages on the broker do not
count as a difference. In a node's data folder, it leaves out the messages that this node knew to be
purged, expired, or deleted with their topic. It reads that from a temporary copy of the Raft log.

For a secured broker, give --tls-ca, and --credentials with an administrator. The command takes these
flags neither from the environment nor from a context, because the broker may be of another cluster.

The exit status is 0 if the broker serves everything, 1 if something differs, and 2 if the folder or
the broker cannot be read.`,
		Example: "  raftmq store compare /var/lib/raftmq --broker 127.0.0.1:10911",
		Args:    oneFolder,
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.broker == "" {
				return unreadable(setting.Required("broker", "the host:port of a running broker"))
			}
			if o.every < 1 {
				return unreadable(setting.FlagError("every", o.every, "allowed: 1 and more"))
			}
			s, err := o.open(cmd, args[0], "compare")
			if err != nil {
				return unreadable(err)
			}
			if err := o.tls.Use(cmd); err != nil {
				return unreadable(err)
			}
			if cmd.Flags().Changed("credentials") {
				if err := o.user.Use(cmd); err != nil {
					return unreadable(err)
				}
			}
			ctx, cancel := cli.UntilSignal(cmd)
			defer cancel()
			c, err := dialBroker(ctx, o.broker, o.timeout)
			if err != nil {
				return unreadable(err)
			}
			p := &comparison{o: &o, s: s, broker: c, out: cmd.OutOrStdout()}
			p.deleted = deletedRecordsOf(s, cmd.ErrOrStderr())
			err = p.run(ctx)
			_ = c.Close()
			return unreadable(err)
		},
	}
	o.register(cmd)
	o.tls.Register(cmd)
	o.user.Register(cmd)
	fs := cmd.Flags()
	fs.Lookup("credentials").Usage = "`file` with accessKey and secretKey, as RocketMQ's tools.yml"
	fs.StringVar(&o.broker, "broker", "", "the broker's `address` for clients (required)")
	fs.Int64Var(&o.every, "every", 1, "look up only every `n`-th record by id and key; queues are always "+
		"read completely")
	fs.BoolVar(&o.noKeys, "no-keys", false, "skip lookups by key, for a broker without a key index")
	fs.DurationVar(&o.timeout, "timeout", 10*time.Second, "how long to wait for each response")
	return cmd
}

// maxDialTime is how long people wait for a broker that may not be there.
const maxDialTime = 2500 * time.Millisecond

// dialBroker connects to a broker, RocketMQ's or RaftMQ's, once it has answered a first request.
func dialBroker(ctx context.Context, addr string, timeout time.Duration) (*client.Client, error) {
	ctx, cancel := client.WithPatience(ctx, min(timeout, maxDialTime))
	defer cancel()
	_, err := client.NodeStatus(ctx, addr)
	if cli.Unreached(err) {
		reason, cure := survey.Silence(err)
		return nil, fmt.Errorf("%s: no answer (%s): %s", addr, reason, cure)
	}
	return client.Dial(ctx, addr)
}

// comparison asks one broker.
type comparison struct {
	o       *compareOptions
	s       *inspect.Store
	broker  *client.Client
	out     io.Writer
	deleted *deletedRecords

	records, byID, byKey, byOffset, queues int64
	differences                            int64
}

// maxDifferences ends the comparison: more tell nothing new.
const maxDifferences = 100

var errDiffers = errors.New("the broker serves something else")

func (p *comparison) run(ctx context.Context) error {
	err := p.s.Records(inspect.RecordFilter{}, func(r *inspect.Record) error {
		p.records++
		if r.Damage != "" || p.deleted.note(r) || (p.records-1)%p.o.every != 0 {
			return ctx.Err()
		}
		return p.record(ctx, r)
	}, nil)
	if err == nil {
		err = p.eachQueue(ctx)
	}
	if err != nil && !errors.Is(err, errDiffers) {
		return err
	}
	verdict := "serves all of it"
	if p.differences > 0 {
		verdict = fmt.Sprintf("%d differences", p.differences)
	}
	if errors.Is(err, errDiffers) {
		verdict += ", after which the rest was not compared"
	}
	summary := fmt.Sprintf("%s: %s; %d records: %d by id, %d by key, %d by offset in %d queues", p.o.broker, verdict,
		p.records, p.byID, p.byKey, p.byOffset, p.queues)
	if p.deleted.count > 0 {
		summary += fmt.Sprintf("; %d purged, expired or deleted records were left out", p.deleted.count)
	}
	totals := map[string]any{
		"summary":     summary,
		"complete":    err == nil,
		"differences": p.differences,
		"records":     p.records,
		"deleted":     p.deleted.count,
		"byId":        p.byID,
		"byKey":       p.byKey,
		"byOffset":    p.byOffset,
		"queues":      p.queues,
	}
	if err := p.print(summary, totals); err != nil {
		return err
	}
	if p.differences > 0 {
		return &statusError{statusDamaged, errors.Join(cli.ErrReported, errDiffers)}
	}
	return nil
}

// print writes one line: the text, or with --json the object.
func (p *comparison) print(text string, object map[string]any) error {
	if p.o.asJSON {
		return json.NewEncoder(p.out).Encode(object)
	}
	_, err := fmt.Fprintln(p.out, text)
	return err
}

// differs tells of a difference; an error when there are enough.
func (p *comparison) differs(format string, args ...any) error {
	p.differences++
	text := fmt.Sprintf(format, args...)
	if err := p.print(text, map[string]any{"difference": text}); err != nil {
		return err
	}
	if p.differences >= maxDifferences {
		return errDiffers
	}
	return nil
}

// invoke asks and returns the answer whatever its code.
func (p *comparison) invoke(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	ctx, cancel := client.WithPatience(ctx, p.o.timeout)
	defer cancel()
	resp, err := p.broker.Invoke(ctx, cmd)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", remoting.RequestCodeName(cmd.Code), err)
	}
	return resp, nil
}

// record asks for one record by id and by its keys.
func (p *comparison) record(ctx context.Context, r *inspect.Record) error {
	cmd := &remoting.Command{Code: remoting.RequestViewMessageByID}
	(&remoting.ViewMessageHeader{Offset: r.PhyOffset, Topic: string(r.Topic)}).Encode(cmd)
	resp, err := p.invoke(ctx, cmd)
	if err != nil {
		return err
	}
	if resp.Code == remoting.ResponseNoPermission {
		return fmt.Errorf("%s: %s; name an administrator with --credentials", p.o.broker, resp.Remark)
	}
	p.byID++
	if resp.Code != remoting.ResponseSuccess || !sameRecord(resp.Body, r) {
		if err := p.differs("by id %s: %s", record.AppendMessageID(nil, r.StoreHost, r.PhyOffset),
			answerText(resp)); err != nil {
			return err
		}
	}
	if p.o.noKeys || record.TransactionType(r.SysFlag) == record.SysFlagRollback {
		return nil
	}
	if key, ok := record.Property(r.Properties, record.PropertyUniqKey); ok {
		if err := p.key(ctx, r, string(key), true); err != nil {
			return err
		}
	}
	keys, _ := record.Property(r.Properties, record.PropertyKeys)
	for key := range bytes.SplitSeq(keys, []byte(" ")) {
		if len(key) == 0 {
			continue
		}
		if err := p.key(ctx, r, string(key), false); err != nil {
			return err
		}
	}
	return nil
}

// key looks for the record among those that the broker finds by a key. It looks in a short time around
// the record's, since a broker answers with a bounded number.
func (p *comparison) key(ctx context.Context, r *inspect.Record, key string, unique bool) error {
	cmd := &remoting.Command{Code: remoting.RequestQueryMessage}
	(&remoting.QueryMessageHeader{
		Topic:     string(r.Topic),
		Key:       key,
		MaxNum:    64,
		UniqueKey: unique,
		// Index entries have whole seconds, rounded down.
		BeginTimestamp: r.StoreTimestamp - 1000,
		EndTimestamp:   r.StoreTimestamp + 1000,
	}).Encode(cmd)
	resp, err := p.invoke(ctx, cmd)
	if err != nil {
		return err
	}
	p.byKey++
	found, others := false, 0
	for b := resp.Body; len(b) > 0; {
		n, err := record.Check(b, true)
		if err != nil {
			return p.differs("by key %s of %s: %v", key, r.Topic, err)
		}
		found = found || sameRecord(b[:n], r)
		b = b[n:]
		others++
	}
	if resp.Code == remoting.ResponseSuccess && (found || others >= 32) {
		return nil // with as many others it need not be among them
	}
	return p.differs("by key %s of %s at %d: %s, %d others", key, r.Topic, r.PhyOffset, answerText(resp), others)
}

func answerText(resp *remoting.Command) string {
	if resp.Code == remoting.ResponseSuccess {
		return "another record"
	}
	return remoting.ResponseCodeName(resp.Code) + " " + resp.Remark
}

// sameRecord compares a record's fields with those that a lookup has returned. RaftMQ shows its present leader as the
// store host there, so only the reading of queues compares that.
func sameRecord(b []byte, r *inspect.Record) bool {
	var m record.Message
	if n, err := record.Decode(b, &m); err != nil || n != r.Size {
		return false
	}
	w := &r.Message
	return bytes.Equal(m.Topic, w.Topic) && bytes.Equal(m.Body, w.Body) && bytes.Equal(m.Properties, w.Properties) &&
		m.QueueID == w.QueueID && m.QueueOffset == w.QueueOffset && m.PhyOffset == w.PhyOffset && m.Flag == w.Flag &&
		m.SysFlag == w.SysFlag &&
		m.BornTimestamp == w.BornTimestamp && m.BornHost == w.BornHost && m.StoreTimestamp == w.StoreTimestamp &&
		m.ReconsumeTimes == w.ReconsumeTimes && m.PreparedTransactionOffset == w.PreparedTransactionOffset &&
		m.Magic == w.Magic
}

// eachQueue reads every queue from end to end.
func (p *comparison) eachQueue(ctx context.Context) error {
	for i := range p.s.Queues {
		q := &p.s.Queues[i]
		low, end := int64(-1), int64(0)
		err := p.s.Units(inspect.QueueFilter{
			Topic:   q.Topic,
			QueueID: &q.ID,
		}, func(_ *inspect.Queue, u inspect.Unit) error {
			if u.IsFiller() || p.deleted.has(q, u) {
				return nil
			}
			if low < 0 {
				low = u.Index
			}
			end = u.Index + 1
			return nil
		})
		if err != nil {
			return err
		}
		if low < 0 {
			continue
		}
		p.queues++
		if err := p.queue(ctx, q, low, end); err != nil {
			return err
		}
	}
	return nil
}

// queue compares a queue's range, and what a consumer gets, with its units [low, end).
func (p *comparison) queue(ctx context.Context, q *inspect.Queue, low, end int64) error {
	gotLow, err := p.bound(ctx, remoting.RequestGetMinOffset, q)
	if err != nil {
		return err
	}
	gotEnd, err := p.bound(ctx, remoting.RequestGetMaxOffset, q)
	if err != nil {
		return err
	}
	if gotLow > low || gotEnd < end {
		if err := p.differs("%s/%d: the broker has offsets [%d, %d), the folder [%d, %d)", q.Topic, q.ID, gotLow,
			gotEnd, low, end); err != nil {
			return err
		}
	}
	pulled := pullCursor{p: p, q: q, next: low}
	return p.s.Units(inspect.QueueFilter{Topic: q.Topic, QueueID: &q.ID}, func(_ *inspect.Queue, u inspect.Unit) error {
		if u.IsFiller() || p.deleted.has(q, u) {
			return nil
		}
		v, why, err := pulled.at(ctx, u.Index)
		if err != nil {
			return err
		}
		p.byOffset++
		switch {
		case v == nil:
			return p.differs("%s/%d offset %d: %s", q.Topic, q.ID, u.Index, why)
		case v.PhyOffset() != u.PhyOffset || int64(v.Size()) != int64(u.Size) || v.QueueOffset() != u.Index ||
			string(v.Topic()) != q.Topic:
			return p.differs("%s/%d offset %d: the broker has the record at %d of %d bytes with offset %d, the "+
				"folder has the record at %d of %d bytes", q.Topic, q.ID, u.Index,
				v.PhyOffset(), v.Size(), v.QueueOffset(), u.PhyOffset, u.Size)
		}
		return nil
	})
}

func (p *comparison) bound(ctx context.Context, code int32, q *inspect.Queue) (int64, error) {
	cmd := &remoting.Command{Code: code}
	cmd.Set("topic", q.Topic)
	cmd.Set("queueId", strconv.Itoa(int(q.ID)))
	resp, err := p.invoke(ctx, cmd)
	what := fmt.Sprintf("%s of %s/%d", remoting.RequestCodeName(code), q.Topic, q.ID)
	if resp, err = cli.Invoked(what, resp, err); err != nil {
		return 0, err
	}
	n, err := strconv.ParseInt(resp.GetString("offset"), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s: answer without an offset: %w", what, err)
	}
	return n, nil
}

// pullCursor pulls a queue's records one after the other, some at once.
type pullCursor struct {
	p    *comparison
	q    *inspect.Queue
	next int64 // queue offset of the first record in rest
	rest []byte
}

// compareGroup pulls without leaving a trace: a system group, whose offsets are not committed.
const compareGroup = "TOOLS_CONSUMER"

// at returns the record of queue offset n, nil and why there is none. Offsets ascend from call to call.
func (c *pullCursor) at(ctx context.Context, n int64) (record.View, string, error) {
	if n != c.next || len(c.rest) == 0 {
		why, err := c.pull(ctx, n)
		if err != nil || why != "" {
			return nil, why, err
		}
	}
	size, err := record.Check(c.rest, true)
	if err != nil {
		c.rest = nil
		return nil, err.Error(), nil
	}
	v := record.View(c.rest[:size])
	c.rest = c.rest[size:]
	c.next = n + 1
	return v, "", nil
}

func (c *pullCursor) pull(ctx context.Context, n int64) (why string, err error) {
	cmd := &remoting.Command{Code: remoting.RequestPullMessage}
	cmd.Set("consumerGroup", compareGroup)
	cmd.Set("topic", c.q.Topic)
	cmd.Set("queueId", strconv.Itoa(int(c.q.ID)))
	cmd.Set("queueOffset", strconv.FormatInt(n, 10))
	cmd.Set("maxMsgNums", "32")
	cmd.Set("sysFlag", strconv.Itoa(int(remoting.PullFlagSubscription)))
	cmd.Set("commitOffset", "0")
	cmd.Set("suspendTimeoutMillis", "0")
	cmd.Set("subscription", "*")
	cmd.Set("subVersion", "0")
	cmd.Set("expressionType", "TAG")
	resp, err := c.p.invoke(ctx, cmd)
	if err != nil {
		return "", err
	}
	c.rest, c.next = nil, n
	if resp.Code == remoting.ResponseTopicNotExist && record.IsSystemTopic(c.q.Topic) {
		// The broker rejects pulls of some system topics, such as the timer topic. Their records are compared by id
		// only.
		return "", inspect.ErrStop
	}
	if resp.Code != remoting.ResponseSuccess || len(resp.Body) == 0 {
		return answerText(resp), nil
	}
	c.rest = resp.Body
	return "", nil
}
