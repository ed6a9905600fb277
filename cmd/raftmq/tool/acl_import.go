package tool

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"raftmq/cmd/raftmq/result"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"
)

// plainACL is a plain_acl.yml of RocketMQ 4.x.
type plainACL struct {
	GlobalWhiteAddresses []string       `yaml:"globalWhiteRemoteAddresses"`
	Accounts             []plainAccount `yaml:"accounts"`
}

type plainAccount struct {
	AccessKey        string   `yaml:"accessKey"`
	SecretKey        string   `yaml:"secretKey"`
	WhiteAddress     string   `yaml:"whiteRemoteAddress"`
	Admin            bool     `yaml:"admin"`
	DefaultTopicPerm string   `yaml:"defaultTopicPerm"`
	DefaultGroupPerm string   `yaml:"defaultGroupPerm"`
	TopicPerms       []string `yaml:"topicPerms"`
	GroupPerms       []string `yaml:"groupPerms"`
}

func readPlainACL(path string) (acl plainACL, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return acl, err
	}
	if err := yaml.Unmarshal(text, &acl); err != nil {
		return acl, fmt.Errorf("%s: %w", path, err)
	}
	if len(acl.Accounts) == 0 {
		return acl, fmt.Errorf("%s has no accounts", path)
	}
	return acl, nil
}

func newACLImportCommand() *cobra.Command {
	var flags toolFlags
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Take over the accounts of a RocketMQ 4.x plain_acl.yml",
		Long: `Makes a user of each account in FILE, with its secret key and permissions. Users that exist are
changed. Addresses that bypass access control are not taken over, and named.`,
		Example: `  raftmq acl import /opt/rocketmq/conf/plain_acl.yml`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			acl, err := readPlainACL(args[0])
			if err != nil {
				return err
			}
			for _, a := range acl.Accounts {
				if _, err := flags.manage(cmd, "import "+a.AccessKey, remoting.RequestUpdateAndCreateACLConfig, nil,
					"accessKey", a.AccessKey, "secretKey", a.SecretKey, "admin", strconv.FormatBool(a.Admin),
					"defaultTopicPerm", a.DefaultTopicPerm, "defaultGroupPerm", a.DefaultGroupPerm,
					"topicPerms", strings.Join(a.TopicPerms, ","),
					"groupPerms", strings.Join(a.GroupPerms, ",")); err != nil {
					return err
				}
			}
			return acl.report(cmd.OutOrStdout())
		},
	}
	flags.register(cmd, 10*time.Second, "how long to try for each account")
	return result.Flag(cmd)
}

// report says what was taken over, and what was not.
func (acl *plainACL) report(out io.Writer) error {
	for _, a := range acl.Accounts {
		if a.WhiteAddress != "" {
			fmt.Fprintf(out, "not taken over: %s needed no signature from %s\n", a.AccessKey, a.WhiteAddress)
		}
	}
	if len(acl.GlobalWhiteAddresses) > 0 {
		fmt.Fprintf(out, "not taken over: everybody at %s could do everything\n",
			strings.Join(acl.GlobalWhiteAddresses, ", "))
	}
	result.Set(out, result.Fields{"imported": len(acl.Accounts)})
	_, err := fmt.Fprintf(out, "%d users were imported\n", len(acl.Accounts))
	return err
}
