package adminclient

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"raftmq/fsm/command"
	"raftmq/transport/remoting"
)

// User is a user of access control.
type User struct {
	Name          string `json:"name"`
	Administrator bool   `json:"administrator"`
	Enabled       bool   `json:"enabled"`
	OldSecret     bool   `json:"oldSecret,omitempty"` // is valid too
}

// Permission is what a user may or may not do with a resource.
type Permission struct {
	User     string   `json:"user"`
	Resource string   `json:"resource"`
	Decision string   `json:"decision"` // allow or deny
	Actions  []string `json:"actions"`
	Sources  []string `json:"sources,omitempty"`
	Default  bool     `json:"default,omitempty"`
	// Exclusive: permissions for shorter names add no actions to it.
	Exclusive bool `json:"exclusive,omitempty"`
}

// Manage sends a request about users to the leader of the home group. body may be nil; fields are names and values,
// and those without a value are left out. All these requests may be repeated.
func (a *Client) Manage(ctx context.Context, code int32, body any, fields ...string) (*remoting.Command, error) {
	var given []string
	for i := 0; i < len(fields); i += 2 {
		if fields[i+1] != "" {
			given = append(given, fields[i:i+2]...)
		}
	}
	home, err := a.home(ctx)
	var text []byte
	if err == nil && body != nil {
		text, err = json.Marshal(body)
	}
	var resp *remoting.Command
	if err == nil {
		resp, err = a.ask(ctx, home, code, text, given...)
	}
	return resp, brokerResponseOf(err)
}

// Users lists all users.
func (a *Client) Users(ctx context.Context) ([]User, error) {
	resp, err := a.Manage(ctx, remoting.RequestAuthListUser, nil)
	if err != nil {
		return nil, err
	}
	var listed []remoting.UserInfo
	if err := json.Unmarshal(resp.Body, &listed); err != nil {
		return nil, fmt.Errorf("the list of users: %w", err)
	}
	users := make([]User, len(listed))
	for i, u := range listed {
		users[i] = User{u.Username, u.UserType == command.UserSuper, u.UserStatus == command.UserEnabled,
			u.OldSecret != nil}
	}
	return users, nil
}

// Permissions lists those of one user or, with "", of all.
func (a *Client) Permissions(ctx context.Context, user string) ([]Permission, error) {
	resp, err := a.Manage(ctx, remoting.RequestAuthListACL, nil, "subjectFilter", user)
	if err != nil {
		return nil, err
	}
	var listed []remoting.ACLInfo
	if err := json.Unmarshal(resp.Body, &listed); err != nil {
		return nil, fmt.Errorf("the list of permissions: %w", err)
	}
	found := []Permission{}
	for _, u := range listed {
		name := strings.TrimPrefix(u.Subject, remoting.SubjectUser)
		if user != "" && name != user {
			continue
		}
		for _, policy := range u.Policies {
			for _, e := range policy.Entries {
				found = append(found, Permission{name, e.Resource, strings.ToLower(e.Decision), e.Actions, e.SourceIPs,
					policy.PolicyType == remoting.PolicyDefault, e.Exclusive})
			}
		}
	}
	return found, nil
}

func (p *Permission) policyType() string {
	if p.Default {
		return remoting.PolicyDefault
	}
	return remoting.PolicyCustom
}

// SetPermission gives a user a permission, in place of an earlier one for the same resource.
func (a *Client) SetPermission(ctx context.Context, p Permission) error {
	entry := remoting.PolicyEntryInfo{
		Resource:  p.Resource,
		Actions:   p.Actions,
		SourceIPs: p.Sources,
		Decision:  command.DecisionDeny,
	}
	if p.Decision == "allow" {
		entry.Decision, entry.Exclusive = command.DecisionAllow, p.Exclusive
	}
	_, err := a.Manage(ctx, remoting.RequestAuthUpdateACL, remoting.ACLInfo{
		Subject:  remoting.SubjectUser + p.User,
		Policies: []remoting.PolicyInfo{{PolicyType: p.policyType(), Entries: []remoting.PolicyEntryInfo{entry}}},
	})
	return err
}

// DeletePermission deletes the permission with the User, Resource and Default of p. As in RocketMQ, deleting one that
// is no default also deletes the default for the same resource.
func (a *Client) DeletePermission(ctx context.Context, p Permission) error {
	_, err := a.Manage(ctx, remoting.RequestAuthDeleteACL, nil, "subject", remoting.SubjectUser+p.User,
		"resource", p.Resource, "policyType", p.policyType())
	return err
}
