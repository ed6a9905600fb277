package tool

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/suggest"
	"raftmq/transport/adminclient"
	"raftmq/transport/remoting"
)

// groupsNamed is how many groups a question names.
const groupsNamed = 10

// uncounted completes a question whose figures could not be read. A user may be allowed to delete what he may not see.
func uncounted(q cli.Question, err error) (cli.Question, error) {
	if cli.AnsweredWith(err, remoting.ResponseNoPermission) {
		q.Loss = append(q.Loss, "You may not see how much would be lost: "+cli.PlainError(err).Error())
		return q, nil
	}
	return q, err
}

// topicLoss is the question before a topic is deleted.
func topicLoss(ctx context.Context, a *adminclient.Client, topic string) (cli.Question, error) {
	q := cli.Question{Action: "Delete topic " + topic}
	queues, err := a.Ranges(ctx, topic)
	if errors.Is(err, adminclient.ErrNoTopic) {
		return cli.Question{}, nil // the deletion says so
	} else if err != nil {
		return uncounted(q, err)
	}
	messages := int64(0)
	for _, r := range queues {
		messages += r.Max - r.Min
	}
	q.Loss = []string{fmt.Sprintf("Topic %s holds %s.", topic, result.Counted(messages, "message"))}
	groups, err := a.TopicGroups(ctx, topic)
	if err != nil {
		return uncounted(q, err)
	}
	if len(groups) == 0 && messages > 0 {
		q.Loss = append(q.Loss, "No group has consumed from it.")
	}
	named, others := 0, 0
	for _, g := range groups {
		switch {
		case g.Lag > 0 && named < groupsNamed:
			named++
			q.Loss = append(q.Loss, fmt.Sprintf("Group %s has not consumed %d of them.", g.Group, g.Lag))
		case g.Lag != 0:
			others++
		}
	}
	if others > 0 {
		q.Loss = append(q.Loss, result.Counted(others, "other group")+" may not have consumed all of them.")
	}
	if timers, err := a.Timers().List(ctx, topic, 1); err == nil && len(timers.Messages) > 0 {
		q.Loss = append(q.Loss, "Timer messages wait for it: raftmq timer list --topic "+suggest.Word(topic))
	}
	return q, nil
}

// groupLoss is the question before a group is deleted.
func groupLoss(g *adminclient.Group) cli.Question {
	return cli.Question{
		Action: "Delete group " + g.Group,
		Loss: []string{
			fmt.Sprintf("Group %s would lose %s and %s waiting for a retry.", g.Group,
				result.Counted(g.DeadLetters, "dead letter"), result.Counted(g.Retries+g.WaitingRetries, "message")),
			fmt.Sprintf("It is %s behind, and would lose its offsets.", result.Counted(g.Lag, "message")),
		},
	}
}

// resetLoss is the question before a reset that skips messages. doubt is what doubtfulTarget says.
func resetLoss(r *adminclient.Reset, doubt string) cli.Question {
	skipped, repeated, queues := r.Effects()
	if skipped == 0 {
		return cli.Question{}
	}
	q := cli.Question{Action: "Skip " + result.Counted(skipped, "message")}
	if doubt != "" {
		q.Loss = []string{doubt}
	}
	q.Loss = append(q.Loss, fmt.Sprintf("Group %s would never get %s of topic %s, in %s.", r.Group,
		result.Counted(skipped, "message"), r.Topic, result.Counted(queues, "queue")))
	if repeated > 0 {
		q.Loss = append(q.Loss, fmt.Sprintf("It would get %s again.", result.Counted(repeated, "finished message")))
	}
	return q
}

// doubtfulTarget says how --to was read, if that is probably not what was meant.
func doubtfulTarget(text string, to adminclient.Target, r *adminclient.Reset, now time.Time) string {
	const layout = "2006-01-02T15:04:05"
	if to.Time.After(now) {
		doubt := fmt.Sprintf("--to %s is %s, which is in the future, so it means the end of each queue.", text,
			to.Time.Format(layout))
		if len(text) <= len("15:04:05") {
			doubt += " For yesterday, write --to " + to.Time.AddDate(0, 0, -1).Format(layout)
		}
		return doubt
	}
	if to.Offset != nil && r.Limited() {
		doubt := "--to " + text + " is an offset. A queue that does not have it moves to its nearest offset."
		if day, err := time.Parse("20060102", strconv.FormatInt(*to.Offset, 10)); err == nil {
			doubt += " For the date, write --to " + day.Format(time.DateOnly)
		} else if at := time.Unix(*to.Offset, 0); now.Sub(at).Abs() < 10*365*24*time.Hour {
			doubt += " For seconds since 1970, write --to " + at.Format(layout)
		}
		return doubt
	}
	return ""
}
