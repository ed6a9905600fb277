package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/quantity"
	"raftmq/transport/adminclient"
	"raftmq/transport/adminclient/migration"
	"raftmq/transport/adminclient/rocketmq"
	"raftmq/transport/client"
	"raftmq/transport/keys"
	"raftmq/transport/tlsconn"

	"github.com/spf13/cobra"
)

const topicMoveHelp = `Move topics between a running RocketMQ and this cluster, whose nodes have --register-with.

The command shows the new queues to consumers, opens them for sends, closes the old queues, and hides the old queues
when they are consumed. It copies no message and deletes nothing. You can interrupt it at any time: the same command
continues the move, and the former brokers in --on reverse it.

Without --on, the command lists where each topic is, and which brokers can be stopped.`

// topicMove has the flags of topic move.
type topicMove struct {
	cli.Flags
	options    migration.Options
	on, prefix string
	dryRun     bool

	hostCredentials, hostAuthority, hostIdentity string
}

func newTopicMoveCommand() *cobra.Command {
	var m topicMove
	cmd := &cobra.Command{
		Use:   "move [TOPIC]…",
		Short: "Move topics in from a running RocketMQ, or back",
		Long:  topicMoveHelp,
		Example: `  raftmq topic move clicks --on raftmq-a --dry-run
  raftmq topic move clicks --on broker-a,raftmq-a
  raftmq topic move orders --on raftmq-a --pause
  raftmq topic move --prefix shop- --on raftmq-a
  raftmq topic move`,
		Args: cobra.ArbitraryArgs,
		RunE: m.run,
	}
	m.Register(cmd, 2*time.Minute, "how long a step is tried while a server fails")
	f := cmd.Flags()
	f.StringVar(&m.on, "on", "", "`names` of the brokers that take the sends afterwards, separated by commas")
	f.StringVar(&m.prefix, "prefix", "", "also take all topics whose names begin with this `text`")
	f.BoolVar(&m.dryRun, "dry-run", false, "change nothing, and say what the move would do")
	f.BoolVar(&m.options.Pause, "pause", false, "stop the sends until all is consumed, so that keys keep their order")
	f.BoolVar(&m.options.Now, "now", false, "switch the sends at once, also without a silent name server; keys can "+
		"lose their order, and broadcasting consumers can miss messages")
	f.BoolVar(&m.options.Abandon, "abandon", false, "hide closed queues although they have messages that no running "+
		"consumer reads, or that cannot be counted")
	f.DurationVar(&m.options.Wait, "wait", 5*time.Minute, "how long to wait for consumers and delayed messages; "+
		"a pause ends after this time without progress, but not before a minute")
	f.StringVar(&m.hostCredentials, "host-credentials", "", "`file` with accessKey and secretKey of an "+
		"administrator of RocketMQ, as its tools.yml")
	f.StringVar(&m.hostAuthority, "host-tls-ca", "", "connect to RocketMQ with TLS, and trust the certificate "+
		"authority in this PEM `file`")
	f.StringVar(&m.hostIdentity, "host-tls-cert", "", "PEM `file` with a client certificate for RocketMQ and its key")
	for _, name := range []string{"on", "prefix", "now", "abandon"} {
		setting.NotFromEnv(f, name)
	}
	return result.Flag(cmd)
}

func (m *topicMove) checkFlags(topics []string) error {
	o := &m.options
	o.On = quantity.SplitList(m.on)
	switch {
	case o.Pause && o.Now:
		return setting.FlagError("now", true, "does not wait, so it cannot be combined with --pause")
	case o.Wait < 0:
		return setting.FlagError("wait", o.Wait, "allowed: durations of 0 and more")
	case len(o.On) == 0 && (o.Pause || o.Now || o.Abandon || m.dryRun):
		return setting.FlagError("on", m.on, "must name the brokers that take the sends afterwards")
	case len(o.On) > 0 && len(topics) == 0 && m.prefix == "":
		return setting.FlagError("on", m.on, "needs the names of topics, or --prefix")
	}
	return nil
}

func (m *topicMove) hostAccess() (access rocketmq.Access, err error) {
	access.SkipSilent = m.options.Now
	access.TLS, err = tlsconn.LoadDialer(m.hostAuthority, m.hostIdentity)
	if err != nil {
		return access, fmt.Errorf("%w; check --host-tls-ca and --host-tls-cert", err)
	}
	if m.hostCredentials == "" {
		return access, nil
	}
	user, err := keys.ReadCredentials(m.hostCredentials)
	if err != nil {
		return access, fmt.Errorf("--host-credentials: %w; name a file like RocketMQ's tools.yml", err)
	}
	access.Credentials = client.Credentials{AccessKey: user.AccessKey, SecretKey: user.SecretKey}
	return access, nil
}

func (m *topicMove) run(cmd *cobra.Command, topics []string) error {
	if err := m.checkFlags(topics); err != nil {
		return err
	}
	access, err := m.hostAccess()
	if err != nil {
		return err
	}
	return m.Open(cmd, func(ctx context.Context, session *cli.Session) error {
		r := &migrationRun{flags: m, out: cmd.OutOrStdout()}
		r.stepper = stepper{session, adminclient.New(session.Cluster), m.Timeout}
		if err := r.step(ctx, func(ctx context.Context) (err error) {
			r.migration, err = migration.Open(ctx, r.admin, access)
			return err
		}); err != nil {
			return err
		}
		defer r.migration.Close()
		if err := r.step(ctx, func(ctx context.Context) error { return r.look(ctx, topics) }); err != nil {
			return err
		}
		if m.dryRun || len(r.moves) == 0 {
			return nil
		}
		return r.carryOut(ctx)
	})
}

// migrationRun is one run of topic move.
type migrationRun struct {
	stepper
	flags     *topicMove
	out       io.Writer
	migration *migration.Migration
	moves     []*migration.Topic
}

// look does all that only reads: it prints the list, or it plans the moves.
func (r *migrationRun) look(ctx context.Context, topics []string) (err error) {
	if prefix := r.flags.prefix; prefix != "" {
		found, err := r.migration.Topics(ctx, prefix)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			return fmt.Errorf("no topic begins with %q: raftmq topic move lists the topics", prefix)
		}
		topics = append(topics, found...)
	}
	if len(r.flags.options.On) == 0 {
		list, err := r.migration.List(ctx, topics)
		if err != nil {
			return err
		}
		return writeMigrationList(r.out, list)
	}
	r.moves, err = r.migration.Plan(ctx, topics, r.flags.options)
	if err != nil {
		return err
	}
	if r.flags.dryRun {
		previews, err := r.migration.Preview(ctx, r.moves)
		if err != nil {
			return err
		}
		if err := writePreviews(r.out, previews); err != nil {
			return err
		}
	}
	refusals := byTopics(r.moves, func(t *migration.Topic) []string { return t.Refusals })
	if len(refusals) > 0 {
		return errors.New("nothing was changed, because the move is refused:\n" + strings.Join(refusals, "\n"))
	}
	return nil
}
