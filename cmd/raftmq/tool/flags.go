package tool

import (
	"io"
	"os"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/client"

	"github.com/spf13/cobra"
)

const defaultNameServer = "127.0.0.1:9876"

// toolFlags are common to the commands that talk to a cluster.
type toolFlags struct {
	nameServers string
	timeout     time.Duration
	tls         cli.TLS
	credentials cli.Credentials

	timeoutGiven bool // by a flag or the environment
	errOut       io.Writer
}

// register adds the flags to a command. Its values may also come from the environment.
func (f *toolFlags) register(cmd *cobra.Command, timeout time.Duration, timeoutUsage string) {
	cmd.Flags().StringVarP(&f.nameServers, "name-servers", "n", defaultNameServer,
		"client `addresses` of any nodes, separated by ; or ,")
	cmd.Flags().DurationVar(&f.timeout, "timeout", timeout, timeoutUsage)
	f.tls.Register(cmd)
	f.credentials.Register(cmd)
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		// RocketMQ's own variable, for people who have it set.
		if addrs := os.Getenv("NAMESRV_ADDR"); addrs != "" &&
			os.Getenv(setting.EnvName(cli.EnvPrefix, "name-servers")) == "" &&
			!cmd.Flags().Changed("name-servers") {
			f.nameServers = addrs
		}
		if err := setting.FromEnv(cmd.Flags(), cli.EnvPrefix); err != nil {
			return err
		}
		f.timeoutGiven, f.errOut = cmd.Flags().Changed("timeout"), cmd.ErrOrStderr()
		if f.timeout < 0 {
			return setting.FlagError("timeout", f.timeout, "allowed: durations of 0 and more")
		}
		if _, err := f.addresses(); err != nil {
			return err
		}
		if err := f.credentials.Use(cmd); err != nil {
			return err
		}
		return f.tls.Use(cmd)
	}
}

// addresses lists the name servers.
func (f *toolFlags) addresses() ([]string, error) {
	var list []string
	for _, a := range setting.SplitList(f.nameServers) {
		if _, _, err := setting.SplitAddress(a); err != nil {
			return nil, setting.FlagError("name-servers", a, err.Error())
		}
		list = append(list, a)
	}
	if len(list) == 0 {
		return nil, setting.FlagError("name-servers", f.nameServers,
			"allowed: addresses host:port, separated by ; or ,")
	}
	return list, nil
}

// connect returns the cluster behind the name servers; nothing is contacted yet.
func (f *toolFlags) connect() (*client.Cluster, error) {
	addrs, err := f.addresses()
	if err != nil {
		return nil, err
	}
	return client.NewCluster(addrs), nil
}
