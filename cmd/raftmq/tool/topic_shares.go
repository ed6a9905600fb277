package tool

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/suggest"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/adminclient"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

const (
	// pauseLook is how often a pause asks what is left, and pauseNote how often it says so at most.
	pauseLook = 200 * time.Millisecond
	pauseNote = 5 * time.Second
)

// errInterrupted replaces the error of the request that an interrupt has ended, which would blame a broker group.
var errInterrupted = errors.New("the command was interrupted")

// stepper gives each step of a command its timeout. The waiting between them has none.
type stepper struct {
	*cli.Session
	admin   *adminclient.Client
	timeout time.Duration
}

func (s stepper) step(ctx context.Context, do func(ctx context.Context) error) error {
	err := s.Begin(ctx, s.timeout, do)
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		return errInterrupted
	}
	return err
}

func (s stepper) planMove(
	ctx context.Context, spec *adminclient.TopicChange, o adminclient.MoveOptions,
) (*adminclient.Move, error) {
	m, err := s.admin.PlanMove(ctx, spec.Topic, spec.On(), o)
	if errors.Is(err, adminclient.ErrNeedsPause) {
		err = fmt.Errorf("%w, during which sends fail: %s", err,
			suggest.Command("topic set", spec.Topic, "--on "+strings.Join(spec.On(), ",")+" --pause"))
	}
	return m, err
}

// storeAndMove changes a topic's settings and then its shares. It returns the lines that say what that means for keys.
func (c *changingTopic) storeAndMove(ctx context.Context, s stepper) (is changedTopic, text string, err error) {
	changesNeedForPause := c.change.Values.Has(settings.DedupWindow, settings.MessageType, settings.Order)
	err = s.step(ctx, func(ctx context.Context) (err error) {
		if c.change.Exists && c.moves() && !changesNeedForPause {
			m, err := s.planMove(ctx, &c.change, c.move) // Its refusal comes before any other change.
			if err != nil {
				return err
			}
			if len(m.Down) > 0 && !c.changesSettings() { // A change of settings needs all shares.
				is.TopicSettings = m.Result()
				return nil
			}
		}
		is, err = c.store(ctx, s.admin)
		return err
	})
	for _, caution := range is.Cautions {
		s.Warn(caution)
	}
	if err != nil || !c.moves() {
		return is, "", err
	}
	text, err = s.move(ctx, &c.change, c.move, &is.TopicSettings)
	if !c.change.Exists && is.On != "" && cli.AnsweredWith(err, remoting.ResponseNoPermission) {
		// Only administrators move a topic, but a user who may create it may also complete it.
		c.change.Placing = adminclient.Complete
		err = s.step(ctx, func(ctx context.Context) (err error) {
			is, err = c.store(ctx, s.admin)
			return err
		})
	}
	return is, text, err
}

// move gives a topic the shares of --on and the queues of --pause, and returns the lines that say what has changed.
func (s stepper) move(
	ctx context.Context, spec *adminclient.TopicChange, o adminclient.MoveOptions, is *adminclient.TopicSettings,
) (text string, err error) {
	var m *adminclient.Move
	if err := s.step(ctx, func(ctx context.Context) (err error) {
		m, err = s.planMove(ctx, spec, o)
		return err
	}); err != nil || !m.Changes() {
		return "", err
	}
	if err := s.await(ctx, m.Topic, false, m.Obstacle); err != nil {
		return "", fmt.Errorf("%w\ntopic %s was not paused", err, m.Topic)
	}
	if abandoned := m.Abandoned(); o.Pause && abandoned != "" {
		s.Note("the pause does not wait for the messages of consumer groups that no longer subscribe to topic %s: %s",
			m.Topic, abandoned)
	}
	if err = s.step(ctx, m.Begin); err == nil {
		err = s.await(ctx, m.Topic, o.Pause, m.Waiting)
	}
	if err == nil {
		err = s.step(ctx, m.Finish)
	}
	if err != nil && o.Pause {
		return "", fmt.Errorf("%w\ntopic %s may take no sends until you repeat the command; this ends the pause "+
			"without waiting: %s", err, m.Topic,
			suggest.Command("topic set", m.Topic, "--on "+strings.Join(m.To, ",")+" --yes"))
	} else if err != nil {
		return "", fmt.Errorf("%w\nrepeat the command to complete the change of topic %s", err, m.Topic)
	}
	*is = m.Result()
	text = "\nHashed keys now go to other queues"
	if !o.Pause {
		text += ", so a message can overtake an earlier one of its key"
	}
	text += "."
	for _, broker := range m.From {
		if slices.Contains(m.To, broker) {
			continue
		}
		text += "\nThe share in " + broker + " is closed"
		if slices.Contains(m.Down, broker) {
			text += ", and its messages wait until that broker group is back"
		} else if !o.Pause {
			text += fmt.Sprintf(", and takes sends for %v more", command.ClosingTime)
		}
		text += ". When it is consumed: " + suggest.Command("topic delete", m.Topic, "--on "+broker)
	}
	if note := m.LiteNote(); note != "" {
		s.Warn(note)
	}
	return text, nil
}

// await waits until pending returns "".
func (s stepper) await(
	ctx context.Context, topic string, paused bool, pending func(context.Context) (string, error),
) error {
	state := "takes sends as before"
	if paused {
		state = "is paused"
	}
	for noted := (time.Time{}); ; cli.Sleep(ctx, pauseLook) {
		var what string
		if err := s.step(ctx, func(ctx context.Context) (err error) {
			what, err = pending(ctx)
			return err
		}); err != nil || what == "" {
			return err
		}
		if time.Since(noted) > pauseNote {
			noted = time.Now()
			s.Note("topic %s %s; waiting for %s", topic, state, what)
		}
	}
}

// deleteShare is topic delete --on.
func deleteShare(cmd *cobra.Command, flags *cli.Flags, topic, broker string) error {
	var held []string
	var has bool
	what := fmt.Sprintf("share of topic %s in broker group %s", topic, broker)
	err := flags.Administer(cmd, func(ctx context.Context, a *adminclient.Client) (err error) {
		held, has, err = a.Retirement().ShareHoldings(ctx, topic, broker)
		return err
	})
	loss := "The " + what + " is in use:\n  " + strings.Join(held, "\n  ")
	switch {
	case err != nil:
		return fmt.Errorf("delete the %s: %w", what, err)
	case len(held) == 0 || cmd.Flag("yes").Value.String() == "true":
	case !cli.WillAsk(cmd):
		return fmt.Errorf("%s\nnothing was deleted; --yes deletes the share anyway", loss)
	default:
		err = flags.Put(cmd, cli.Question{Loss: strings.Split(loss, "\n"), Action: "Delete the " + what})
	}
	if err == nil && has {
		err = flags.Administer(cmd, func(ctx context.Context, a *adminclient.Client) error {
			return a.Retirement().DeleteShare(ctx, topic, broker)
		})
	}
	if err != nil {
		return err
	}
	result.Set(cmd.OutOrStdout(), result.Fields{"deleted": topic, "on": broker})
	if !has {
		return result.Wrote(fmt.Fprintf(cmd.OutOrStdout(), "there is no %s\n", what))
	}
	return result.Wrote(fmt.Fprintf(cmd.OutOrStdout(), "%s deleted\n", what))
}
