// Package accesstool has the commands for users, permissions, certificates, keys and security modes.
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
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/keys"
	"raftmq/transport/survey"

	"github.com/spf13/cobra"
)

// Commands returns "user" and "acl".
func Commands() []*cobra.Command { return []*cobra.Command{newUserCommand(), newACLCommand()} }

// securedNodes are the nodes of a cluster, with what each has of its security folder.
type securedNodes struct {
	addrs  []string
	states []api.SecurityState
	// silent says which members have not answered; nil if all have.
	silent error
	// catchingUp says which members have not caught up since their start, and so refuse a change; nil if none.
	catchingUp error
}

func askSecured(ctx context.Context, addrs []string) (*securedNodes, error) {
	nodes := survey.Ask(ctx, addrs, cli.AskTime, true)
	if survey.FirstAnswer(nodes) == nil {
		return nil, cli.NoLeader(nodes)
	}
	if err := survey.CheckOneCluster(nodes); err != nil {
		return nil, err
	}
	s := &securedNodes{}
	for _, n := range nodes {
		var state api.SecurityState
		if n.Status == nil {
			s.silent = errors.Join(s.silent, errors.New(survey.WhySilent(nodes, n)))
		} else if err := client.Operate(ctx, []string{n.Address}, api.GetSecurity, api.Empty{},
			&state); err != nil {
			s.silent = errors.Join(s.silent, fmt.Errorf("%s: %w", n.Status.NodeID, err))
		} else {
			s.addrs, s.states = append(s.addrs, n.Address), append(s.states, state)
		}
		if n.Status != nil && !n.Status.CaughtUp {
			s.catchingUp = errors.Join(s.catchingUp, fmt.Errorf("%s has not caught up with its cluster since its "+
				"start, so it cannot check the user", n.Status.NodeID))
		}
	}
	return s, nil
}

// askAllSecured is askSecured for a change, which needs every member: one that misses it could be locked out. It waits
// for members that are catching up.
func askAllSecured(ctx context.Context, addrs []string) (*securedNodes, error) {
	var s *securedNodes
	var err error
	client.RepeatWhileCatchingUp(ctx, func() bool {
		s, err = askSecured(ctx, addrs)
		return err == nil && s.catchingUp != nil
	})
	if err != nil {
		return nil, err
	}
	if missing := errors.Join(s.silent, s.catchingUp); missing != nil {
		return nil, fmt.Errorf("nothing was changed, since every member must take part:\n%w", missing)
	}
	return s, nil
}

// change makes a change on one node after the other.
func (s *securedNodes) change(ctx context.Context, c api.SecurityChange) error {
	for i, addr := range s.addrs {
		var state api.SecurityState
		if err := client.Operate(ctx, []string{addr}, api.ChangeSecurity, c, &state); err != nil {
			return fmt.Errorf("%s: %s: %w; %d of %d nodes were changed, and the command can be repeated", c,
				s.states[i].NodeID, err, i, len(s.addrs))
		}
		s.states[i] = state
	}
	return nil
}

// await asks the nodes until none has an obstacle, and returns the last obstacles when ctx ends.
func (s *securedNodes) await(ctx context.Context, obstacle func(api.SecurityState) error) error {
	for {
		var left error
		for _, state := range s.states {
			if err := obstacle(state); err != nil {
				left = errors.Join(left, fmt.Errorf("%s: %w", state.NodeID, err))
			}
		}
		if left == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return left
		case <-time.After(250 * time.Millisecond):
		}
		for i, addr := range s.addrs {
			var state api.SecurityState
			if err := client.Operate(ctx, []string{addr}, api.GetSecurity, api.Empty{},
				&state); err != nil {
				return errors.Join(left, err)
			}
			s.states[i] = state
		}
	}
}

func newModeCommand() *cobra.Command {
	var modes api.SecurityModes
	var quiet time.Duration
	var flags *cli.Flags
	cmd, flags := cli.NodeCommand(&cobra.Command{
		Use:   "mode",
		Short: "Show or change TLS and access control of all nodes, without a restart",
		Long: `Without flags, shows each node's modes. A change is written to modes.yml in each node's security
folder, where it overrides the node's settings, even after a restart.

Before it enforces TLS or access control, the command waits until no node has served anything for
--quiet-for that would then be refused: clients without TLS or permission, and HTTP requests without
TLS or token, such as those of health probes and Prometheus.`,
		Example: `  raftmq security mode
  raftmq security mode --peer-tls-mode enforcing
  raftmq security mode --access-control enforcing --quiet-for 10m --timeout 15m`,
		Args: cobra.NoArgs,
	}, cli.NeedNode, 2*time.Minute, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		if modes == (api.SecurityModes{}) {
			s, err := askSecured(ctx, addrs)
			if err != nil {
				return err
			}
			return errors.Join(s.writeModes(out), s.silent)
		}
		if err := keys.CheckModes(modes); err != nil {
			return fmt.Errorf("--%w", err)
		}
		if modes.TLS == enforcing && client.OptionsOf(ctx).TLS == nil {
			return errors.New("--tls-mode enforcing would lock this command out: give it --tls-ca")
		}
		s, err := askAllSecured(ctx, addrs)
		if err != nil {
			return err
		}
		said := false
		if err := s.await(ctx, func(state api.SecurityState) error {
			err := wouldRefuse(state, modes, quiet)
			if err != nil && !said {
				said = true
				fmt.Fprintf(flags.ErrOut, "waiting until nothing would be refused for %s; %s: %v\n", quiet,
					state.NodeID, err)
			}
			return err
		}); err != nil {
			return fmt.Errorf("nothing was changed; --quiet-for 0 enforces the mode anyway:\n%w", err)
		}
		if said { // A node may have restarted during the wait.
			if s, err = askAllSecured(ctx, addrs); err != nil {
				return err
			}
		}
		if err := s.change(ctx, api.SecurityChange{Modes: modes}); err != nil {
			return err
		}
		return s.writeModes(out)
	})
	fs := cmd.Flags()
	fs.StringVar(&modes.PeerTLS, "peer-tls-mode", "", "`mode` of Raft and gossip: permissive, enforcing")
	fs.StringVar(&modes.TLS, "tls-mode", "", "`mode` of TLS for clients and HTTP: permissive, enforcing")
	fs.StringVar(&modes.AccessControl, "access-control", "", "`mode`: disabled, permissive, enforcing")
	fs.DurationVar(&quiet, "quiet-for", time.Minute, "wait until nothing would have been refused for this `duration`")
	return onlyByFlags(cmd, "peer-tls-mode", "tls-mode", "access-control")
}

// onlyByFlags keeps the environment from setting flags: there the same names are the settings of a server.
func onlyByFlags(cmd *cobra.Command, names ...string) *cobra.Command {
	read := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		given := map[string]bool{}
		for _, name := range names {
			given[name] = cmd.Flags().Changed(name)
		}
		err := read(cmd, args)
		for _, name := range names {
			if !given[name] {
				err = errors.Join(err, cmd.Flags().Set(name, ""))
			}
		}
		return err
	}
	return cmd
}

const enforcing = "enforcing"

// wouldRefuse says what a node has served within quiet that it would refuse in other modes.
func wouldRefuse(s api.SecurityState, to api.SecurityModes, quiet time.Duration) error {
	tls := to.TLS == enforcing && s.Modes.TLS != enforcing
	users := to.AccessControl == enforcing && s.Modes.AccessControl != enforcing
	if users && quiet > 0 && s.Modes.AccessControl == "disabled" {
		return errors.New("it does not look at requests: set --access-control permissive first")
	}
	var seen []string
	for _, check := range []struct {
		applies bool
		millis  int64
		what    string
	}{
		{tls, s.NoPlainClientMillis, "clients without TLS"},
		{tls, s.NoPlainHTTPMillis, "HTTP requests without TLS (probes, Prometheus)"},
		{users, s.NoPassedMillis, "requests without permission (its log names them)"},
		{users, s.NoTokenlessMillis, "HTTP requests without a token (Prometheus, the console)"},
	} {
		if ago := time.Duration(check.millis) * time.Millisecond; check.applies && ago < quiet {
			seen = append(seen, fmt.Sprintf("%s for only %s", check.what, ago.Round(time.Second)))
		}
	}
	if len(seen) == 0 {
		return nil
	}
	return errors.New("it has been free of " + strings.Join(seen, ", and of "))
}

func (s *securedNodes) writeModes(out io.Writer) error {
	result.Set(out, s.states)
	w := result.Table(out)
	fmt.Fprintln(w, "NODE\tPEER TLS\tTLS\tACCESS CONTROL")
	for _, state := range s.states {
		m := state.Modes
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", state.NodeID, m.PeerTLS, m.TLS, m.AccessControl)
	}
	return w.Flush()
}
