package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"

	"github.com/spf13/cobra"
)

// similarTime is how long a command that has failed looks for a similar name.
const similarTime = 3 * time.Second

// These annotations of a command say what must exist.
const needsTopic, needsGroup = "needs-topic", "needs-group"

// NeedsTopic marks a command whose topic must exist, and whose leader says only in a remark that it does not. The topic
// is that of --topic, or else the first argument.
func NeedsTopic(cmd *cobra.Command) *cobra.Command { return annotate(cmd, needsTopic) }

// NeedsGroup does the same for the consumer group in the first argument.
func NeedsGroup(cmd *cobra.Command) *cobra.Command { return annotate(cmd, needsGroup) }

func annotate(cmd *cobra.Command, key string) *cobra.Command {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[key] = "true"
	return cmd
}

// orNotFound replaces the error of a command if the topic or consumer group that it needs does not exist.
func orNotFound(ctx context.Context, cmd *cobra.Command, a *adminclient.Client, err error) error {
	if err == nil || Unreached(err) || errors.As(err, new(*noLeaderError)) || errors.As(err, new(*setting.Error)) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, similarTime)
	defer cancel()
	topic := cmd.Flags().Arg(0)
	if flag := cmd.Flag("topic"); flag != nil {
		topic = flag.Value.String()
	}
	var lookup error
	switch {
	case cmd.Annotations[needsGroup] != "":
		_, lookup = a.Group(ctx, cmd.Flags().Arg(0))
	case cmd.Annotations[needsTopic] != "" && topic != "":
		_, lookup = a.Ranges(ctx, topic)
	}
	if missing, ok := errors.AsType[*adminclient.NotFound](lookup); ok {
		return missing
	}
	return err
}

// withSimilarName completes the error for a topic or consumer group that does not exist with the name that was probably
// meant, or else with the command that lists the names.
func withSimilarName(ctx context.Context, a *adminclient.Client, err error) error {
	missing, ok := errors.AsType[*adminclient.NotFound](err)
	if !ok {
		return err
	}
	list, advice := TopicNames, "raftmq topic list shows the topics, and raftmq topic create makes a new topic"
	if errors.Is(missing, adminclient.ErrNoGroup) {
		list, advice = GroupNames, "raftmq group list shows the consumer groups"
	}
	ctx, cancel := context.WithTimeout(ctx, similarTime)
	defer cancel()
	names, _ := list(ctx, a, "") // Without names, the advice is still right.
	if near := setting.Nearest(missing.Name, names); near != "" && near != missing.Name {
		advice = "did you mean " + near + "?"
	}
	return fmt.Errorf("%w; %s", err, advice)
}

// TopicNames lists the first page of the topics whose names contain a text.
func TopicNames(ctx context.Context, a *adminclient.Client, match string) (list []string, err error) {
	topics, _, err := a.Topics(ctx, api.ListRequest{Match: match, Limit: api.MaxListPage})
	for _, t := range topics {
		list = append(list, t.Topic)
	}
	return list, err
}

// GroupNames does the same for consumer groups.
func GroupNames(ctx context.Context, a *adminclient.Client, match string) (list []string, err error) {
	page, err := a.Groups(ctx, api.ListRequest{Match: match, Limit: api.MaxListPage})
	if err != nil {
		return nil, err
	}
	for _, g := range page.Groups {
		list = append(list, g.Group)
	}
	return list, nil
}

// adviseOnPaths passes the errors of a command and of all its subcommands through withPathAdvice.
func adviseOnPaths(cmd *cobra.Command) {
	for _, step := range []*func(*cobra.Command, []string) error{&cmd.PreRunE, &cmd.RunE} {
		if run := *step; run != nil {
			*step = func(cmd *cobra.Command, args []string) error { return withPathAdvice(run(cmd, args)) }
		}
	}
	for _, sub := range cmd.Commands() {
		adviseOnPaths(sub)
	}
}

// withPathAdvice rewords the error for a path that was probably mistyped. It drops the name of the system call.
func withPathAdvice(err error) error {
	bad, ok := errors.AsType[*os.PathError](err)
	if !ok || !errors.Is(bad, os.ErrNotExist) && !errors.Is(bad, syscall.ENAMETOOLONG) {
		return err
	}
	advice := fmt.Sprintf("%s: %v; check the path", bad.Path, bad.Err)
	return &reworded{strings.Replace(err.Error(), bad.Error(), advice, 1), err}
}

// reworded is an error with another text.
type reworded struct {
	text  string
	cause error
}

func (e *reworded) Error() string { return e.text }
func (e *reworded) Unwrap() error { return e.cause }
