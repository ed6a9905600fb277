package cli

import (
	"fmt"
	"io"
	"os"
	"time"

	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/quantity"
	"raftmq/transport/client"

	"github.com/spf13/cobra"
)

const defaultNameServer = "127.0.0.1:9876"

// Flags are common to the commands that talk to a cluster.
type Flags struct {
	NameServers string
	Timeout     time.Duration
	// OneNode: the command acts on the node at the first address, so a context must not choose among several.
	OneNode     bool
	tls         TLS
	credentials Credentials
	context     string // the name of the saved context that is used, or ""

	timeoutGiven bool // by a flag or the environment
	ErrOut       io.Writer
}

// Register adds the flags to a command. Its values may also come from the environment.
func (f *Flags) Register(cmd *cobra.Command, timeout time.Duration, timeoutUsage string) {
	f.registerCluster(cmd)
	cmd.Flags().DurationVar(&f.Timeout, "timeout", timeout, timeoutUsage)
	cmd.Flags().StringVar(&f.context, "context", "", "`name` of the saved context to use; see raftmq context")
	setting.NotFromEnv(cmd.Flags(), "context") // useContext reads the variable
	_ = cmd.RegisterFlagCompletionFunc("context", completeContexts)
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if err := f.useContext(cmd); err != nil {
			return err
		}
		err := f.read(cmd)
		if err != nil && f.context != "" {
			return fmt.Errorf("%w\nthe command uses context %s", err, f.context)
		}
		return err
	}
}

// registerCluster adds the flags that a context saves.
func (f *Flags) registerCluster(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&f.NameServers, "name-servers", "n", defaultNameServer,
		"client `addresses` of any nodes, separated by ; or ,")
	f.tls.Register(cmd)
	f.credentials.Register(cmd)
}

// read completes the flags from the environment, checks them, and gives the command's context the user and TLS.
func (f *Flags) read(cmd *cobra.Command) error {
	if variable := addressVariable(); variable != "" && !cmd.Flags().Changed("name-servers") {
		f.NameServers = os.Getenv(variable)
	}
	if err := setting.FromEnv(cmd.Flags(), EnvPrefix); err != nil {
		return err
	}
	f.timeoutGiven, f.ErrOut = cmd.Flags().Changed("timeout"), cmd.ErrOrStderr()
	if f.Timeout < 0 {
		return setting.FlagError("timeout", f.Timeout, "allowed: durations of 0 and more")
	}
	if _, err := f.Addresses(); err != nil {
		return err
	}
	if err := f.credentials.Use(cmd); err != nil {
		return err
	}
	return f.tls.Use(cmd)
}

// Addresses lists the name servers.
func (f *Flags) Addresses() ([]string, error) {
	var list []string
	for _, a := range quantity.SplitList(f.NameServers) {
		if _, _, err := setting.SplitAddress(a); err != nil {
			return nil, setting.FlagError("name-servers", a, err.Error())
		}
		list = append(list, a)
	}
	if len(list) == 0 {
		return nil, setting.FlagError("name-servers", f.NameServers,
			"allowed: addresses host:port, separated by ; or ,")
	}
	return list, nil
}

// Connect returns the cluster behind the name servers; nothing is contacted yet.
func (f *Flags) Connect() (*client.Cluster, error) {
	addrs, err := f.Addresses()
	if err != nil {
		return nil, err
	}
	return client.NewCluster(addrs), nil
}
