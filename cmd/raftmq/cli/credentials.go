package cli

import (
	"errors"
	"fmt"
	"os"

	"raftmq/transport/client"
	"raftmq/transport/keys"

	"github.com/spf13/cobra"
)

// Variables of the environment that hold a user, for tools without a file.
const (
	AccessKeyVariable = EnvPrefix + "_ACCESS_KEY"
	SecretKeyVariable = EnvPrefix + "_SECRET_KEY"
)

// Credentials is the flag of commands that sign their requests.
type Credentials struct {
	file  string
	saved client.Credentials // of a context; it takes precedence over the environment
}

// Register adds the flag to a command.
func (c *Credentials) Register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&c.file, "credentials", "",
		"`file` with accessKey and secretKey, as RocketMQ's tools.yml (default: "+AccessKeyVariable+" and "+
			SecretKeyVariable+" of the environment)")
}

// Use makes all connections of a command prove the user.
func (c *Credentials) Use(cmd *cobra.Command) error {
	who := client.Credentials{AccessKey: os.Getenv(AccessKeyVariable), SecretKey: os.Getenv(SecretKeyVariable)}
	if c.saved.AccessKey != "" {
		who = c.saved
	} else if c.file != "" {
		read, err := keys.ReadCredentials(c.file)
		if err != nil {
			return fmt.Errorf("--credentials: %w", err)
		}
		who = client.Credentials{AccessKey: read.AccessKey, SecretKey: read.SecretKey}
	}
	if (who.AccessKey == "") != (who.SecretKey == "") {
		return errors.New("set both " + AccessKeyVariable + " and " + SecretKeyVariable + ", or none")
	}
	if who.AccessKey == "" {
		return nil
	}
	options := client.OptionsOf(cmd.Context())
	options.Credentials = who
	cmd.SetContext(client.With(cmd.Context(), options))
	return nil
}
