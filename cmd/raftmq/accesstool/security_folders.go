package accesstool

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/suggest"
	"raftmq/transport/keys"

	"github.com/spf13/cobra"
)

// NewSecurityCommand returns "raftmq security". Package keys has the format of the folders that it makes.
func NewSecurityCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "security",
		Short: "Create certificates and keys, and change keys and modes of a running cluster",
	}
	return cli.Parent(cmd, result.Flag(newInitCommand()), result.Flag(newAddNodeCommand()),
		result.Flag(newAddClientCommand()), result.Flag(newRenewCommand()), newKeysCommand(), newModeCommand())
}

// written is what a command has made, as --json prints it.
type written struct {
	Folders     []string `json:"folders"`
	Credentials string   `json:"credentials,omitempty"`
	CAKey       string   `json:"caKey,omitempty"`
}

// add prints a folder that is complete.
func (w *written) add(out io.Writer, folder string) {
	w.Folders = append(w.Folders, folder)
	result.Set(out, w)
	fmt.Fprintln(out, folder)
}

const nodeFlagHelp = "`NAME=ADDRESS`: a node's --node-id and the IP address or host name under which clients and " +
	"other " +
	"nodes reach it; more addresses follow after commas"

func newInitCommand() *cobra.Command {
	var list []string
	cmd := &cobra.Command{
		Use:   "init DIR",
		Short: "Create the security folders of a cluster's nodes",
		Long: `Creates a certificate authority for the cluster, and one folder per node in DIR. A node's folder
holds its certificate and key, the gossip key, the cluster key, the first administrator and the
tokens for the HTTP pages. Copy each folder to its node and name it there with --security-dir.

DIR itself holds ca-key.pem, which signs the certificates of additional nodes. Do not keep it on a
node.`,
		Example: `  raftmq security init ./security --node n1=10.0.0.1 --node n2=10.0.0.2 \
    --node n3=10.0.0.3,n3.example.com`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			nodes, err := parseNodes(list)
			if err != nil {
				return err
			}
			if err := keys.Create(args[0], nodes); errors.Is(err, keys.ErrExists) {
				return fmt.Errorf("%w; for one more node use: %s", err,
					suggest.Command("security add-node", args[0], "--node NAME=ADDRESS"))
			} else if err != nil {
				return err
			}
			return explainFolders(cmd.OutOrStdout(), args[0], nodes)
		},
	}
	setting.ListVar(cmd.Flags(), &list, "node", nodeFlagHelp)
	return cmd
}

func explainFolders(out io.Writer, dir string, nodes []keys.Node) error {
	w := result.Table(out)
	made := written{Credentials: filepath.Join(dir, "tools.yml"), CAKey: filepath.Join(dir, "ca-key.pem")}
	for _, n := range nodes {
		folder := filepath.Join(dir, n.ID)
		made.Folders = append(made.Folders, folder)
		fmt.Fprintf(w, "%s\tfor node %s: copy it there and start the node with --security-dir\n", folder, n.ID)
	}
	fmt.Fprintf(w, "%s\tthe first administrator, for mqadmin and raftmq\n", made.Credentials)
	fmt.Fprintf(w, "%s\tsigns further nodes: keep it on none of the nodes\n", made.CAKey)
	result.Set(out, made)
	return w.Flush()
}

func newAddNodeCommand() *cobra.Command {
	var list []string
	cmd := &cobra.Command{
		Use:     "add-node DIR",
		Short:   "Create the security folder of an additional node",
		Long:    `Creates folders for additional nodes in a DIR that "raftmq security init" has created.`,
		Example: `  raftmq security add-node ./security --node n4=10.0.0.4`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			nodes, err := parseNodes(list)
			if err != nil {
				return err
			}
			var made written
			for _, n := range nodes {
				if err := keys.AddNode(args[0], n); err != nil {
					return err
				}
				made.add(cmd.OutOrStdout(), filepath.Join(args[0], n.ID))
			}
			return nil
		},
	}
	setting.ListVar(cmd.Flags(), &list, "node", nodeFlagHelp)
	return cmd
}

func newAddClientCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "add-client DIR NAME",
		Short: "Make a client's certificate",
		Long: `Creates a folder NAME in DIR with a client certificate, its key and the certificate of the nodes'
certificate authority (CA). Clients need a certificate only if the nodes run with --tls-client-auth
require. A client certificate cannot be used to act as a node.`,
		Example: `  raftmq security add-client ./security orders-app`,
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := setting.NodeID(args[1]); err != nil {
				return fmt.Errorf("client %q: allowed: 1 to 64 letters, digits, '.', '_' and '-'", args[1])
			}
			if err := keys.AddClient(args[0], args[1]); err != nil {
				return err
			}
			new(written).add(cmd.OutOrStdout(), filepath.Join(args[0], args[1]))
			return nil
		},
	}
}

func newRenewCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "renew DIR [NODE…]",
		Short: "Create new certificates before the old ones expire",
		Long: `Gives each node's folder in DIR, or only those named, a new certificate and key for the same
addresses. Copy node.pem and node-key.pem to the node: it uses them within seconds, without a restart.`,
		Example: `  raftmq security renew ./security
  raftmq security renew ./security n2`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, ids := args[0], args[1:]
			known, err := keys.Nodes(dir)
			if err != nil {
				return err
			}
			if len(ids) == 0 {
				ids = known
			}
			for _, id := range ids {
				if !slices.Contains(known, id) {
					return fmt.Errorf("%s has no folder of a node %s; it has: %s", dir, id, strings.Join(known, ", "))
				}
			}
			var made written
			for _, id := range ids {
				if err := keys.Renew(dir, id); err != nil {
					return err
				}
				made.add(cmd.OutOrStdout(), filepath.Join(dir, id))
			}
			return nil
		},
	}
}

// parseNodes reads --node. All of a node's certificates are valid for loopback too, for tools that run beside it.
func parseNodes(list []string) (nodes []keys.Node, err error) {
	for _, item := range list {
		id, host, first := strings.Cut(item, "=")
		if !first && len(nodes) > 0 {
			host = id
		} else if _, err := setting.NodeID(id); !first || err != nil {
			return nil, setting.FlagError("node", item, "allowed: NAME=ADDRESS, such as n1=10.0.0.1")
		} else if slices.ContainsFunc(nodes, func(n keys.Node) bool { return n.ID == id }) {
			return nil, setting.FlagError("node", item, "names a node twice")
		} else {
			nodes = append(nodes, keys.Node{ID: id, Hosts: []string{"localhost", "127.0.0.1", "::1"}})
		}
		host = strings.Trim(host, "[]")
		if _, err := setting.AdvertisedHost(host); err != nil {
			return nil, setting.FlagError("node", item, "allowed: an IP address or a host name, without a port")
		}
		n := &nodes[len(nodes)-1]
		if !slices.Contains(n.Hosts, host) {
			n.Hosts = append(n.Hosts, host)
		}
	}
	if len(nodes) == 0 {
		return nil, errors.New("--node is needed for each node: write --node NAME=ADDRESS")
	}
	return nodes, nil
}
