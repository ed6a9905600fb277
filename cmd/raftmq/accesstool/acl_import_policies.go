package accesstool

import (
	"fmt"
	"slices"

	"raftmq/cmd/raftmq/cli"
	"raftmq/fsm/command"
	"raftmq/transport/auth/policies"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

// importPolicies imports the users of RocketMQ 5's ACL 2.0.
func importPolicies(cmd *cobra.Command, flags *cli.Flags, files []policies.File) error {
	users, notes, err := policies.Parse(files...)
	if err != nil {
		return fmt.Errorf("nothing was imported:\n%w", err)
	}
	self := client.OptionsOf(cmd.Context()).Credentials
	for _, u := range users {
		if u.Username == self.AccessKey &&
			(u.UserType != command.UserSuper || u.UserStatus != command.UserEnabled || u.Password != self.SecretKey) {
			return wouldLockOut(u.Username)
		}
	}
	have, err := currentUsers(flags, cmd)
	if err != nil {
		return err
	}
	others := []string{}
	for _, u := range have {
		others = append(others, u.Name)
	}
	for i, u := range users {
		at := slices.Index(others, u.Username)
		if err := importUser(cmd, flags, u, at >= 0); err != nil {
			return importStopped(err, i)
		} else if at >= 0 {
			others = slices.Delete(others, at, at+1)
		}
	}
	return reportImport(cmd.OutOrStdout(), len(users), notes, others)
}

// importUser takes the old permissions away first, so that the imported secret key never has them.
func importUser(cmd *cobra.Command, flags *cli.Flags, u policies.User, exists bool) (err error) {
	send := func(code int32, body any, pairs ...string) {
		if err == nil {
			_, err = manage(flags, cmd, "import "+u.Username, code, body, pairs...)
		}
	}
	acl := remoting.ACLInfo{Subject: remoting.SubjectUser + u.Username}
	for _, p := range u.Permissions {
		acl.Policies = append(acl.Policies, remoting.PolicyInfo{
			PolicyType: choose(p.Default, remoting.PolicyDefault, remoting.PolicyCustom),
			Entries: []remoting.PolicyEntryInfo{
				{Resource: p.Resource, Actions: p.Actions, SourceIPs: p.Sources, Decision: p.Decision},
			},
		})
	}
	if exists {
		send(remoting.RequestAuthDeleteACL, nil, "subject", acl.Subject)
		u.OldSecret = new(false)
		send(remoting.RequestAuthUpdateUser, u.UserInfo)
	} else {
		send(remoting.RequestAuthCreateUser, u.UserInfo)
	}
	if len(acl.Policies) > 0 {
		send(remoting.RequestAuthUpdateACL, acl)
	}
	return err
}
