package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unicode"

	"raftmq/cmd/raftmq/result"
	"raftmq/transport/client"

	"github.com/spf13/cobra"
)

// NewContextCommand returns "raftmq context".
func NewContextCommand() *cobra.Command {
	return Parent(&cobra.Command{
		Use:   "context",
		Short: "Save and choose clusters: their addresses, user and TLS files",
		Long: `A context saves how to reach a cluster: addresses, a user's keys, and the names of TLS files. Commands
take their cluster from the first of these that is set:

  1. --name-servers
  2. --context
  3. RAFTMQ_NAME_SERVERS or NAMESRV_ADDR
  4. RAFTMQ_CONTEXT
  5. the current context, which "raftmq context use" chooses
  6. ` + defaultNameServer + `

With 1 and 3 no context is used, unless --context names one. Flags take precedence over a context's
values, and the environment gives only what the context lacks.

Contexts are kept in raftmq/contexts.yaml in the user's configuration folder (~/.config on Linux), or
in the file that ` + ContextsFileVariable + ` names. Only its owner may open it.`,
	}, newContextAddCommand(), newContextUseCommand(), newContextListCommand(), newContextShowCommand(),
		newContextRemoveCommand())
}

// withContexts makes cmd a command that works on the file of contexts.
func withContexts(cmd *cobra.Command, run func(out io.Writer, f *contextFile, args []string) error) *cobra.Command {
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		f, err := readContexts()
		if err != nil {
			return err
		}
		return run(cmd.OutOrStdout(), f, args)
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, text string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 || !strings.Contains(cmd.Use, "NAME") {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return completeContexts(cmd, args, text)
	}
	return result.Flag(cmd)
}

func newContextAddCommand() *cobra.Command {
	var flags Flags
	var use, replace bool
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Save a context",
		Long: `Saves the addresses, the user and the TLS files that the flags or the environment give. The user's
keys are copied into the file of contexts; of TLS files only the names are saved. No node is contacted.`,
		Example: `  raftmq context add local --name-servers 127.0.0.1:9876 --use
  raftmq context add production --name-servers 'mq1:9876;mq2:9876' --credentials tools.yml --tls-ca ca.pem`,
		Args:    cobra.ExactArgs(1),
		PreRunE: func(cmd *cobra.Command, _ []string) error { return flags.read(cmd) },
	}
	withContexts(cmd, func(out io.Writer, f *contextFile, args []string) (err error) {
		name := args[0]
		switch _, exists := f.Contexts[name]; {
		case name == "" || strings.ContainsFunc(name, func(r rune) bool {
			return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-", r)
		}):
			return fmt.Errorf("context %q: allowed: letters, digits and . _ -", name)
		case exists && !replace:
			return fmt.Errorf("context %s exists already; --replace replaces it", name)
		case !cmd.Flags().Changed("name-servers") && addressVariable() == "":
			return errors.New("give the cluster's addresses with --name-servers")
		}
		if f.Contexts[name], err = flags.toSave(cmd); err != nil {
			return err
		}
		if use {
			f.Current = name
		}
		if err := f.write(); err != nil {
			return err
		}
		if use {
			warnOverridden(cmd, name)
		}
		return showContext(out, f, name)
	})
	flags.registerCluster(cmd)
	cmd.Flag("name-servers").DefValue = ""
	cmd.Flags().BoolVar(&use, "use", false, "make it the current context")
	cmd.Flags().BoolVar(&replace, "replace", false, "replace a context of this name")
	return cmd
}

// toSave returns the context that the flags describe. They have been read.
func (f *Flags) toSave(cmd *cobra.Command) (c savedContext, err error) {
	who := client.OptionsOf(cmd.Context()).Credentials
	c = savedContext{f.NameServers, who.AccessKey, who.SecretKey, f.tls.authorities, f.tls.certificate, f.tls.key}
	for _, path := range []*string{&c.TLSCA, &c.TLSCert, &c.TLSKey} {
		if *path != "" && err == nil {
			*path, err = filepath.Abs(*path)
		}
	}
	return c, err
}

// warnOverridden says so if the environment keeps commands from using the current context.
func warnOverridden(cmd *cobra.Command, current string) {
	variable := addressVariable()
	if name := os.Getenv(contextVariable); variable == "" && name != "" && name != current {
		variable = contextVariable
	}
	if variable != "" && current != "" {
		cmd.PrintErrf("raftmq: commands do not use context %s while %s is set\n", current, variable)
	}
}

func newContextUseCommand() *cobra.Command {
	none := false
	cmd := &cobra.Command{
		Use:   "use NAME",
		Short: "Choose the current context",
		Long: `Chooses the context of all commands of this user that name no cluster, in all shells and scripts. To
choose one for a single shell, set RAFTMQ_CONTEXT instead.`,
		Example: `  raftmq context use production
  raftmq context use --none`,
		Args: cobra.MaximumNArgs(1),
	}
	cmd.Flags().BoolVar(&none, "none", false, "have no current context")
	return withContexts(cmd, func(out io.Writer, f *contextFile, args []string) error {
		if none == (len(args) > 0) {
			return errors.New("give either the NAME of a context or --none")
		}
		text := "there is no current context now"
		if f.Current = strings.Join(args, ""); !none {
			c, err := f.find(f.Current)
			if err != nil {
				return err
			}
			text = fmt.Sprintf("the current context is %s (%s)", f.Current, c.NameServers)
		}
		if err := f.write(); err != nil {
			return err
		}
		warnOverridden(cmd, f.Current)
		result.Set(out, result.Fields{"current": f.Current})
		return result.Wrote(fmt.Fprintln(out, text))
	})
}

// shownContext is a context in JSON, which has no secret key.
type shownContext struct {
	Name    string `json:"name"`
	Current bool   `json:"current"`
	savedContext
}

func newContextListCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the contexts",
		Example: "  raftmq context list",
		Args:    cobra.NoArgs,
	}
	return withContexts(cmd, func(out io.Writer, f *contextFile, _ []string) error {
		list := []shownContext{}
		w := result.Table(out)
		fmt.Fprintln(w, "CONTEXT\tCURRENT\tNAME SERVERS\tUSER\tTLS")
		mark := map[bool]string{true: "yes", false: "-"}
		for _, name := range f.names() {
			c := f.Contexts[name]
			list = append(list, shownContext{name, name == f.Current, c})
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", name, mark[name == f.Current], c.NameServers,
				cmp.Or(c.AccessKey, "-"), mark[c.TLSCA != ""])
		}
		result.Set(out, list)
		if _, err := f.find(f.Current); err != nil && f.Current != "" {
			cmd.PrintErrln("raftmq: the current context is missing:", err)
		}
		warnOverridden(cmd, f.Current)
		return w.Flush()
	})
}

func newContextShowCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "show [NAME]",
		Short:   "Show a context, without its secret key",
		Long:    "Shows a context: by default the one that RAFTMQ_CONTEXT names, or else the current one.",
		Example: "  raftmq context show production",
		Args:    cobra.MaximumNArgs(1),
	}
	return withContexts(cmd, func(out io.Writer, f *contextFile, args []string) error {
		if len(args) > 0 {
			return showContext(out, f, args[0])
		}
		name := cmp.Or(os.Getenv(contextVariable), f.Current)
		if name == "" {
			return errors.New("there is no current context; raftmq context use chooses one")
		}
		warnOverridden(cmd, name)
		return showContext(out, f, name)
	})
}

func showContext(out io.Writer, f *contextFile, name string) error {
	c, err := f.find(name)
	if err != nil {
		return err
	}
	result.Set(out, shownContext{name, name == f.Current, c})
	if name == f.Current {
		name += " (current)"
	}
	w := result.Table(out)
	for _, row := range [][2]string{{"context", name}, {"name servers", c.NameServers}, {"user", c.AccessKey},
		{"TLS authority", c.TLSCA}, {"TLS certificate", c.TLSCert}, {"TLS key", c.TLSKey}, {"saved in", f.path}} {
		if row[1] != "" {
			fmt.Fprintf(w, "%s\t%s\n", row[0], row[1])
		}
	}
	return w.Flush()
}

func newContextRemoveCommand() *cobra.Command {
	return withContexts(&cobra.Command{
		Use:     "remove NAME",
		Aliases: []string{"delete"},
		Short:   "Remove a context; its cluster is not changed",
		Example: "  raftmq context remove staging",
		Args:    cobra.ExactArgs(1),
	}, func(out io.Writer, f *contextFile, args []string) error {
		if _, err := f.find(args[0]); err != nil {
			return err
		}
		text := "context " + args[0] + " removed"
		if delete(f.Contexts, args[0]); f.Current == args[0] {
			f.Current, text = "", text+"; there is no current context now"
		}
		if err := f.write(); err != nil {
			return err
		}
		result.Set(out, result.Fields{"removed": args[0]})
		return result.Wrote(fmt.Fprintln(out, text))
	})
}
