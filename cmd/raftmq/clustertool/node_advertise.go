package clustertool

import (
	"context"
	"fmt"
	"io"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/transport/api"
	"raftmq/transport/client"

	"github.com/spf13/cobra"
)

func newNodeAdvertiseCommand() *cobra.Command {
	cmd, flags := cli.NodeCommand(&cobra.Command{
		Use:   "advertise HOST:PORT",
		Short: "Change the external address of a running node",
		Long: `Tells the node at the first address under which address clients reach its external port
(--external-address). Routes that are requested at an external port name that address from now on.
Use it where the address is known only after the start, as with a container's published port. After
a restart the node uses --external-advertise again.`,
		Example: "  docker exec mq raftmq node advertise localhost:32768",
		Args:    cobra.ExactArgs(1),
	}, cli.NeedNode, 30*time.Second, func(ctx context.Context, addrs []string, out io.Writer, args []string) error {
		var now api.Advertisement
		request := api.Advertisement{Address: args[0]}
		if err := client.Operate(ctx, addrs[:1], api.Advertise, request, &now); err != nil {
			return fmt.Errorf("advertise %s: %w", args[0], err)
		}
		result.Set(out, now)
		_, err := fmt.Fprintf(out, "external clients now reach %s at %s\n", now.NodeID, now.Address)
		return err
	})
	flags.OneNode = true
	return cmd
}
