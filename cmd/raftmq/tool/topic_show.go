package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/record"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

// topicRow is a topic's queues in one broker group.
type topicRow struct {
	Topic       string `json:"topic"`
	Broker      string `json:"broker"`
	ReadQueues  int    `json:"readQueues"`
	WriteQueues int    `json:"writeQueues"`
	Perm        string `json:"perm"`
	Order       bool   `json:"order"`
	System      bool   `json:"system"` // RocketMQ's own, a retry or a dead-letter topic
	// Messages and PutTPS are left out by nodes of older versions.
	Messages *int64   `json:"messages,omitempty"`
	PutTPS   *float64 `json:"putTps,omitempty"` // messages a second, over the last minute
	// Bytes is what the messages take in the commit log of each node. Older versions leave it out too.
	Bytes *int64 `json:"bytes,omitempty"`
	// MessageType is left out by them as well.
	MessageType string `json:"messageType,omitempty"`
	// State is set for a share that is closed or paused.
	State string `json:"state,omitempty"`
}

// topicOrders are the values of --sort. All but the name put the largest first.
var topicOrders = map[string]func(topicRow) float64{
	"name":     func(topicRow) float64 { return 0 },
	"size":     func(r topicRow) float64 { return float64(*cmp.Or(r.Bytes, new(int64))) },
	"messages": func(r topicRow) float64 { return float64(*cmp.Or(r.Messages, new(int64))) },
	"rate":     func(r topicRow) float64 { return *cmp.Or(r.PutTPS, new(float64)) },
}

func newTopicListCommand() *cobra.Command {
	all, order := false, "name"
	cmd := cli.Reads(&cobra.Command{
		Use:   "list",
		Short: "List topics",
		Long: `Lists the topics of applications; --all also shows RocketMQ's own, retry and dead-letter topics. SIZE
is what a topic takes in the commit log of each node, with its timer messages, half messages, retries
and dead letters. A quota counts the same.`,
		Example: `  raftmq topic list --all --sort size | head
  raftmq topic list --json | jq -r '.[] | select(.putTps > 0).topic'`,
		Args: cobra.NoArgs,
	}, func(ctx context.Context, a *adminclient.Client, _ []string) ([]topicRow, error) {
		figure := topicOrders[order]
		if figure == nil {
			return nil, setting.FlagError("sort", order, "allowed: name, size, messages or rate")
		}
		rows, err := topicRows(ctx, a, all)
		slices.SortStableFunc(rows, func(a, b topicRow) int { return cmp.Compare(figure(b), figure(a)) })
		return rows, err
	}, writeTopics)
	cmd.Flags().BoolVar(&all, "all", false, "include system, retry and dead-letter topics")
	cmd.Flags().StringVar(&order, "sort", order, "sort by name, or by size, messages or rate with the largest first")
	return completing(cmd, nil)
}

// topicRows returns the topics by name.
func topicRows(ctx context.Context, a *adminclient.Client, all bool) ([]topicRow, error) {
	rows := []topicRow{}
	for req := (api.ListRequest{All: all}); ; {
		topics, more, err := a.Topics(ctx, req)
		if errors.Is(err, adminclient.ErrOldNode) {
			return listTopics(ctx, a, all)
		} else if err != nil {
			return nil, fmt.Errorf("list topics: %w", err)
		}
		for _, t := range topics {
			row := topicRow{
				Topic:       t.Topic,
				Broker:      t.Broker,
				ReadQueues:  int(t.ReadQueues),
				WriteQueues: int(t.WriteQueues),
				Perm:        cli.PermText(int(t.Perm)),
				Order:       t.Order,
				System:      t.System,
				Messages:    &t.Messages,
				PutTPS:      &t.PutTPS,
				MessageType: t.MessageType,
				State:       string(t.State),
			}
			if t.Bytes > 0 || t.Messages == 0 {
				row.Bytes = &t.Bytes
			}
			rows = append(rows, row)
		}
		if !more {
			return rows, nil
		}
		req.After = topics[len(topics)-1].Topic
	}
}

// listTopics asks leaders for all that they have at once, as RocketMQ's tools do.
func listTopics(ctx context.Context, a *adminclient.Client, all bool) ([]topicRow, error) {
	route, err := cli.RouteWithRetry(ctx, a.Cluster(), record.AutoCreateTopic)
	if err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	rows := []topicRow{}
	for _, b := range route.BrokerDatas {
		topics, err := a.AllTopics(ctx, b.BrokerName)
		if err != nil {
			return nil, fmt.Errorf("list topics: %w", err)
		}
		for name, t := range topics {
			if system := systemTopic(name, route); all || !system {
				rows = append(rows, topicRow{
					Topic:       name,
					Broker:      b.BrokerName,
					ReadQueues:  t.ReadQueues,
					WriteQueues: t.WriteQueues,
					Perm:        cli.PermText(t.Perm),
					Order:       t.Order,
					System:      system,
				})
			}
		}
	}
	slices.SortFunc(rows, func(a, b topicRow) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Broker, b.Broker))
	})
	return rows, nil
}

// systemTopic reports whether the topic was not made by hand: the broker's own, those named after
// clusters and brokers, retry and dead-letter topics.
func systemTopic(name string, route *remoting.TopicRouteData) bool {
	if record.OfGroup(name) || strings.HasSuffix(name, record.ReplySuffix) || record.IsSystemTopic(name) {
		return true
	}
	return slices.ContainsFunc(route.BrokerDatas, func(b remoting.BrokerData) bool {
		return b.BrokerName == name || b.Cluster == name
	})
}

func writeTopics(out io.Writer, rows []topicRow) error {
	w := result.Released(out, 8)
	fmt.Fprintln(w, "TOPIC\tBROKER\tWRITE QUEUES\tREAD QUEUES\tPERM\tMESSAGES\tSENT/S\tSIZE\tTYPE")
	for _, r := range rows {
		messages, rate, size := "-", "-", "-"
		if r.Bytes != nil {
			size = api.FormatBytes(*r.Bytes)
		}
		if r.Messages != nil && r.PutTPS != nil {
			messages, rate = fmt.Sprint(*r.Messages), rateText(*r.PutTPS)
		}
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%s\t%s\t%s\t%s\t%s\n", r.Topic, r.Broker, r.WriteQueues, r.ReadQueues,
			cmp.Or(r.State, r.Perm), messages, rate, size, cmp.Or(result.Printable(r.MessageType, false), "-"))
	}
	return w.Flush()
}

// topicDescription is what "topic describe" prints.
type topicDescription struct {
	Topic   string                   `json:"topic"`
	Brokers []brokerRow              `json:"brokers"`
	Queues  []adminclient.QueueRange `json:"queues"`
	adminclient.Traffic
	adminclient.Attributes
	Groups []adminclient.TopicGroup `json:"groups"`
	// StandbyName is the second broker that producers see, at StandbyAddress.
	StandbyName    string `json:"standbyName,omitempty"`
	StandbyAddress string `json:"standbyAddress,omitempty"`
}

type brokerRow struct {
	Broker      string            `json:"broker"`
	Cluster     string            `json:"cluster"`
	ReadQueues  int               `json:"readQueues"`
	WriteQueues int               `json:"writeQueues"`
	Perm        string            `json:"perm"`
	Leader      string            `json:"leader"`
	Addresses   map[string]string `json:"addresses"` // by broker id, "0" the leader
}

func newTopicDescribeCommand() *cobra.Command {
	return completing(cli.Reads(&cobra.Command{
		Use:   "describe TOPIC",
		Short: "Show a topic's traffic, size, consumer groups, queues and offsets",
		Long: `Shows a topic's size and traffic, the consumer groups that read it with their lag, and the offsets
of each queue. The size of a large queue is estimated from a sample of its messages. Rates cover the
last minute.`,
		Example: `  raftmq topic describe orders
  raftmq topic describe orders --json | jq .messages`,
		Args: topicArgument,
	}, func(ctx context.Context, a *adminclient.Client, args []string) (*topicDescription, error) {
		return describeTopic(ctx, a, args[0])
	}, writeDescription), cli.TopicNames)
}

func describeTopic(ctx context.Context, a *adminclient.Client, topic string) (*topicDescription, error) {
	route, err := cli.RouteWithRetry(ctx, a.Cluster(), topic)
	if err != nil {
		return nil, err
	}
	d := &topicDescription{Topic: topic}
	for _, q := range route.QueueDatas {
		row := brokerRow{
			Broker:      q.BrokerName,
			ReadQueues:  int(q.ReadQueueNums),
			WriteQueues: int(q.WriteQueueNums),
			Perm:        cli.PermText(int(q.Perm)),
			Addresses:   map[string]string{},
		}
		row.Leader, _ = route.Leader(q.BrokerName)
		for _, b := range route.BrokerDatas {
			if b.BrokerName != q.BrokerName {
				continue
			}
			row.Cluster = b.Cluster
			for id, addr := range b.BrokerAddrs {
				row.Addresses[strconv.FormatInt(id, 10)] = addr
			}
		}
		d.Brokers = append(d.Brokers, row)
	}
	standby, err := a.Cluster().StandbyName(ctx, topic)
	if err != nil {
		return nil, err
	}
	if standby != nil {
		d.StandbyName, d.StandbyAddress = standby.BrokerName, standby.BrokerAddrs[0]
	}
	if d.Queues, err = a.Ranges(ctx, topic); err != nil {
		return nil, err
	}
	if d.Attributes, err = a.TopicAttributes(ctx, topic, d.Queues); err != nil {
		return nil, err
	}
	if d.Traffic, err = a.Traffic(ctx, topic, d.Queues); err != nil {
		return nil, err
	}
	d.Groups, err = a.TopicGroups(ctx, topic)
	return d, err
}

func writeDescription(out io.Writer, d *topicDescription) error {
	for _, b := range d.Brokers {
		fmt.Fprintf(out, "%s on %s: %d write and %d read queues, %s; leader %s", d.Topic, b.Broker, b.WriteQueues,
			b.ReadQueues, b.Perm, cmp.Or(b.Leader, "-"))
		replicas := []string{}
		for id, addr := range b.Addresses {
			if id != "0" {
				replicas = append(replicas, addr+" (id "+id+")")
			}
		}
		if slices.Sort(replicas); len(replicas) > 0 {
			fmt.Fprintf(out, ", replicas %s", strings.Join(replicas, ", "))
		}
		fmt.Fprintln(out)
	}
	if d.StandbyName != "" {
		fmt.Fprintf(out, "standby name %s at %s\n", d.StandbyName, d.StandbyAddress)
	}
	fmt.Fprintf(out, "%s, about %s; %s sent per second, %s\n", result.Counted(d.Messages, "message"),
		api.FormatBytes(totalBytes(d.Traffic)), rateText(d.PutTPS), api.FormatBytes(int64(d.PutBytesPerSec)))
	writeAttributes(out, d.Attributes)
	writeTiered(out, d.Traffic, d.KeepUnread)
	if len(d.Groups) > 0 {
		w := result.Table(out)
		fmt.Fprintln(w, "\nGROUP\tLAG")
		for _, g := range d.Groups {
			lag := "?"
			if g.Lag >= 0 {
				lag = fmt.Sprint(g.Lag)
			}
			fmt.Fprintf(w, "%s\t%s\n", g.Group, lag)
		}
		if err := w.Flush(); err != nil {
			return err
		}
		fmt.Fprintln(out)
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "QUEUE\tMIN\tMAX\tMESSAGES\tNEWEST\t")
	for _, q := range d.Queues {
		name, newest := strconv.Itoa(int(q.Queue)), "-"
		if len(d.Brokers) > 1 {
			name = q.Broker + "/" + name
		}
		if q.LastStored > 0 {
			newest = timeText(time.UnixMilli(q.LastStored))
		}
		fmt.Fprintf(w, "%s\t%d\t%d\t%d\t%s\t\n", name, q.Min, q.Max, q.Max-q.Min, newest)
	}
	fmt.Fprintf(w, "all\t\t\t%d\t\t\n", d.Messages)
	return w.Flush()
}

func newTopicDeleteCommand() *cobra.Command {
	var flags cli.Flags
	var on string
	cmd := &cobra.Command{
		Use:   "delete TOPIC",
		Short: "Delete a topic and its messages",
		Long: `Deletes a topic and its messages. On a terminal, the command says what would be lost and asks first.

--on deletes only the share of one broker group. If that takes sends or holds anything that is unread
or waits, the command asks, or needs --yes.`,
		Example: "  raftmq topic delete orders\n  raftmq topic delete orders --on a",
		Args:    topicArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("on") {
				return deleteShare(cmd, &flags, args[0], on)
			}
			return flags.Administer(cmd, func(ctx context.Context, a *adminclient.Client) error {
				if err := a.DeleteTopic(ctx, args[0]); err != nil {
					return fmt.Errorf("delete topic %s: %w", args[0], orReserved(args[0], err))
				}
				result.Set(cmd.OutOrStdout(), result.Fields{"deleted": args[0]})
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "topic %s deleted\n", args[0])
				return err
			})
		},
	}
	flags.Register(cmd, cli.AdminTime, "how long to keep trying")
	cmd.Flags().StringVar(&on, "on", "", "delete only the share in this broker `group`")
	flags.ConfirmFirst(cmd, func(ctx context.Context, a *adminclient.Client, args []string) (cli.Question, error) {
		if cmd.Flags().Changed("on") {
			return cli.Question{}, nil // deleteShare asks
		}
		return topicLoss(ctx, a, args[0])
	})
	return completing(result.Flag(cmd), cli.TopicNames)
}

func writeAttributes(out io.Writer, a adminclient.Attributes) {
	if a.MessageType != "" {
		fmt.Fprintf(out, "message type %s\n", result.Printable(a.MessageType, false))
	}
	if a.LiteExpirationMillis > 0 {
		fmt.Fprintf(out, "lite-expiration %s\n", durationText(a.LiteExpirationMillis))
	}
	if a.KeepsQueues {
		fmt.Fprintln(out, "routes keep the queues of a broker group that is down; topic set --order=false ends that")
	}
	if len(a.Broadcasters) > 0 {
		fmt.Fprintf(out, "the queues of a broker group that is down stay readable for broadcasting consumers of %s\n",
			result.Printable(strings.Join(a.Broadcasters, ", "), false))
	}
	fmt.Fprintln(out, appliedRetentionText(a))
	if a.Dedup != (adminclient.Dedup{}) {
		fmt.Fprintf(out, "dedup window %v; since the leader started: %s dropped, %s stored in doubt\n",
			time.Duration(a.WindowMillis)*time.Millisecond, result.Counted(a.Dropped, "duplicate"),
			result.Counted(a.InDoubt, "message"))
	}
}
