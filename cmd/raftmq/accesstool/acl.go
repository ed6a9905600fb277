package accesstool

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
	"raftmq/transport/adminclient"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

func newACLCommand() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "acl",
		Short: "Set, list, delete and import the permissions of users",
	}, newACLSetCommand(), newACLListCommand(), newACLDeleteCommand(), newACLImportCommand())
}

// resourceFlags name topics and groups.
type resourceFlags struct {
	topics, groups []string
	cluster        bool
}

func (r *resourceFlags) register(cmd *cobra.Command) {
	setting.ListVar(cmd.Flags(), &r.topics, "topic",
		"`name` of a topic; a final * matches all names with that prefix; may be repeated")
	setting.ListVar(cmd.Flags(), &r.groups, "group",
		"`name` of a consumer group; a final * matches all names with that prefix; may be repeated")
	cmd.Flags().BoolVar(&r.cluster, "cluster", false, "the cluster's settings, statistics and lists")
}

// list returns the resources in RocketMQ's form.
func (r *resourceFlags) list() (resources []string) {
	for _, t := range r.topics {
		resources = append(resources, "Topic:"+t)
	}
	for _, g := range r.groups {
		resources = append(resources, "Group:"+g)
	}
	if r.cluster {
		resources = append(resources, "Cluster:*")
	}
	return resources
}

var errNoResource = errors.New("name what the permission is for: --topic, --group or --cluster")

func newACLSetCommand() *cobra.Command {
	var flags cli.Flags
	var resources resourceFlags
	var allow, deny, sources []string
	var fallback, adds bool
	cmd := &cobra.Command{
		Use:   "set USER",
		Short: "Allow or deny actions to a user",
		Long: `Sets a user's permission for topics and consumer groups, and replaces an earlier one for the same
name. If several permissions match, the one with the longest name decides: --allow lists everything
that the user may do with that name, and --deny removes only the given actions. What no permission
allows is denied.

The actions are pub (send), sub (consume), get (see settings and progress), create, update, delete,
list and all. A consumer needs sub for its topics and for its consumer group, which also covers the
consumer group's retry and dead-letter topics.`,
		Example: `  raftmq acl set orders-app --topic 'orders*' --allow pub
  raftmq acl set billing --topic orders --group billing --allow sub --source 10.2.0.0/16
  raftmq acl set orders-app --topic orders-archive --allow sub    # read-only, in spite of orders*`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			entry := remoting.PolicyEntryInfo{Actions: allow, SourceIPs: sources, Decision: "Allow", Exclusive: !adds}
			if len(deny) > 0 {
				entry.Actions, entry.Decision, entry.Exclusive = deny, "Deny", false
			}
			if (len(allow) > 0) == (len(deny) > 0) {
				return errors.New("give the actions with either --allow or --deny")
			}
			policy := remoting.PolicyInfo{PolicyType: choose(fallback, remoting.PolicyDefault, remoting.PolicyCustom)}
			for _, entry.Resource = range resources.list() {
				policy.Entries = append(policy.Entries, entry)
			}
			if len(policy.Entries) == 0 {
				return errNoResource
			}
			if _, err := manage(&flags, cmd, "set permissions of "+args[0], remoting.RequestAuthUpdateACL,
				remoting.ACLInfo{
					Subject:  remoting.SubjectUser + args[0],
					Policies: []remoting.PolicyInfo{policy},
				}); err != nil {
				return orNoUser(&flags, cmd, args[0], err)
			}
			result.Set(cmd.OutOrStdout(), result.Fields{"user": args[0], "resources": resources.list()})
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "permissions of %s were set: %s\n", args[0],
				strings.Join(resources.list(), ", "))
			return err
		},
	}
	flags.Register(cmd, 10*time.Second, "how long to keep trying")
	resources.register(cmd)
	fs := cmd.Flags()
	setting.ListVar(fs, &allow, "allow", "`actions` to allow, separated by commas")
	setting.ListVar(fs, &deny, "deny", "`actions` to deny, separated by commas")
	setting.ListVar(fs, &sources, "source", "apply only to requests from these `addresses` or ranges such "+
		"as 10.0.0.0/8")
	fs.BoolVar(&fallback, "default", false, "apply only to names that no other permission matches")
	fs.BoolVar(&adds, "additive", false, "add --allow to what permissions for shorter names allow, as RocketMQ 5 does")
	return result.Flag(cmd)
}

func writePermissions(out io.Writer, rows []adminclient.Permission) error {
	w := result.Table(out)
	fmt.Fprintln(w, "USER\tRESOURCE\tDECISION\tACTIONS\tSOURCES\tDEFAULT\tEXCLUSIVE")
	for _, r := range rows {
		sources := strings.Join(r.Sources, ",")
		if sources == "" {
			sources = "any"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", r.User, r.Resource, r.Decision, strings.Join(r.Actions, ","),
			sources, yesNo(r.Default), yesNo(r.Exclusive))
	}
	return w.Flush()
}

func newACLListCommand() *cobra.Command {
	return cli.Reads(&cobra.Command{
		Use:     "list [USER]",
		Short:   "List permissions",
		Example: "  raftmq acl list orders-app",
		Args:    cobra.MaximumNArgs(1),
	}, func(ctx context.Context, a *adminclient.Client, args []string) ([]adminclient.Permission, error) {
		rows, err := a.Users().Permissions(ctx, strings.Join(args, ""))
		if err != nil {
			return nil, fmt.Errorf("list permissions: %w", cli.PlainError(err))
		}
		return rows, nil
	}, writePermissions)
}

func newACLDeleteCommand() *cobra.Command {
	var flags cli.Flags
	var resources resourceFlags
	var all bool
	cmd := &cobra.Command{
		Use:     "delete USER",
		Short:   "Delete permissions of a user",
		Example: `  raftmq acl delete orders-app --topic 'orders*'`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			list := resources.list()
			if all {
				list = []string{""}
			}
			if len(list) == 0 {
				return fmt.Errorf("%w; or --all", errNoResource)
			}
			if all {
				if err := flags.Confirm(cmd, func(ctx context.Context, a *adminclient.Client) (cli.Question, error) {
					rows, err := a.Users().Permissions(ctx, args[0])
					has := result.Counted(len(rows), "permission")
					return cli.Question{
						Loss:   []string{"User " + args[0] + " has " + has + "."},
						Action: "Delete all permissions of " + args[0],
					}, err
				}); err != nil {
					return err
				}
			}
			for _, resource := range list {
				if _, err := manage(&flags, cmd, "delete permissions of "+args[0], remoting.RequestAuthDeleteACL, nil,
					"subject", remoting.SubjectUser+args[0], "resource", resource); err != nil {
					return orNoUser(&flags, cmd, args[0], err)
				}
			}
			result.Set(cmd.OutOrStdout(), result.Fields{"user": args[0], "resources": resources.list()})
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "permissions of %s were deleted\n", args[0])
			return err
		},
	}
	flags.Register(cmd, 10*time.Second, "how long to keep trying")
	resources.register(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "delete all permissions of the user")
	return cli.Confirming(result.Flag(cmd))
}
