package adminclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/fsm/command"
	"raftmq/transport/remoting"
)

// UserService reads and changes the users of access control and their permissions.
type UserService struct{ client *Client }

// Users returns the client's UserService.
func (a *Client) Users() UserService { return UserService{a} }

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
func (svc UserService) Manage(ctx context.Context, code int32, body any, fields ...string) (*remoting.Command, error) {
	var given []string
	for i := 0; i < len(fields); i += 2 {
		if fields[i+1] != "" {
			given = append(given, fields[i:i+2]...)
		}
	}
	home, err := svc.client.home(ctx)
	var text []byte
	if err == nil && body != nil {
		text, err = json.Marshal(body)
	}
	var resp *remoting.Command
	if err == nil {
		resp, err = svc.client.ask(ctx, home, code, text, given...)
	}
	return resp, brokerResponseOf(err)
}

// read is Manage for a list. If a Coverage leaves out the home group, it reads the copy in another broker group.
func (svc UserService) read(ctx context.Context, code int32, fields ...string) (*remoting.Command, error) {
	p, err := svc.client.Placement(ctx, "")
	if err != nil {
		return nil, brokerResponseOf(err)
	}
	if !svc.client.leavesOut(ctx, p.Home) {
		return svc.Manage(ctx, code, nil, fields...)
	}
	others, err := svc.client.allCovered(ctx)
	if err != nil {
		return nil, err
	}
	resp, err := svc.client.ask(ctx, others[0], code, nil, append(fields, remoting.UsersCopyField, "true")...)
	if _, silent := errors.AsType[*Unreached](err); silent { // Releases up to 0.5 wait for the home group.
		return nil, missingError{p.Home}
	}
	return resp, brokerResponseOf(err)
}

// List returns all users.
func (svc UserService) List(ctx context.Context) ([]User, error) {
	resp, err := svc.read(ctx, remoting.RequestAuthListUser)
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
func (svc UserService) Permissions(ctx context.Context, user string) ([]Permission, error) {
	resp, err := svc.read(ctx, remoting.RequestAuthListACL, "subjectFilter", user)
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
func (svc UserService) SetPermission(ctx context.Context, p Permission) error {
	entry := remoting.PolicyEntryInfo{
		Resource:  p.Resource,
		Actions:   p.Actions,
		SourceIPs: p.Sources,
		Decision:  command.DecisionDeny,
	}
	if p.Decision == "allow" {
		entry.Decision, entry.Exclusive = command.DecisionAllow, p.Exclusive
	}
	_, err := svc.Manage(ctx, remoting.RequestAuthUpdateACL, remoting.ACLInfo{
		Subject:  remoting.SubjectUser + p.User,
		Policies: []remoting.PolicyInfo{{PolicyType: p.policyType(), Entries: []remoting.PolicyEntryInfo{entry}}},
	})
	return err
}

// DeletePermission deletes the permission with the User, Resource and Default of p. As in RocketMQ, deleting one that
// is no default also deletes the default for the same resource.
func (svc UserService) DeletePermission(ctx context.Context, p Permission) error {
	_, err := svc.Manage(ctx, remoting.RequestAuthDeleteACL, nil, "subject", remoting.SubjectUser+p.User,
		"resource", p.Resource, "policyType", p.policyType())
	return err
}

// ChangePermissions sets permissions and then deletes others, with one request for all that a user gets. keep has
// defaults that stay, although the deletion of a permission for the same resource takes them with it.
func (svc UserService) ChangePermissions(ctx context.Context, set, remove, keep []Permission) error {
	err := svc.setPermissions(ctx, set)
	if err == nil { // what denies goes last, so that nobody may do more meanwhile than before or afterwards
		err = svc.deletePermissions(ctx, remove, true)
	}
	if err == nil {
		err = svc.deletePermissions(ctx, remove, false)
	}
	if err == nil {
		err = svc.setPermissions(ctx, keep)
	}
	return err
}

// deletePermissions deletes those of shorter names first, since an exclusive one for a longer name restricts them.
func (svc UserService) deletePermissions(ctx context.Context, list []Permission, allowing bool) error {
	byLength := map[int][]Permission{}
	for _, p := range list {
		n := 2*len(p.Resource) - 3*strings.Count(p.Resource, "*")
		if p.allows() == allowing {
			byLength[n] = append(byLength[n], p) // a prefix comes before the name of the same length
		}
	}
	for _, n := range slices.Sorted(maps.Keys(byLength)) {
		if err := each(byLength[n], func(_ int,
			p Permission) error {
			return svc.DeletePermission(ctx, p)
		}); err != nil {
			return err
		}
	}
	return nil
}

func (svc UserService) setPermissions(ctx context.Context, list []Permission) error {
	var users []remoting.ACLInfo
	at := map[string]int{}
	for _, p := range list {
		if _, ok := at[p.User]; !ok {
			at[p.User] = len(users)
			users = append(users, remoting.ACLInfo{Subject: remoting.SubjectUser + p.User})
		}
		entry := remoting.PolicyEntryInfo{Resource: p.Resource, Actions: p.Actions, SourceIPs: p.Sources}
		entry.Decision = command.DecisionDeny
		if p.allows() {
			entry.Decision, entry.Exclusive = command.DecisionAllow, p.Exclusive
		}
		u := &users[at[p.User]]
		u.Policies = append(u.Policies,
			remoting.PolicyInfo{PolicyType: p.policyType(), Entries: []remoting.PolicyEntryInfo{entry}})
	}
	return each(users, func(_ int, u remoting.ACLInfo) error {
		_, err := svc.Manage(ctx, remoting.RequestAuthUpdateACL, u)
		return err
	})
}

func (p *Permission) allows() bool { return p.Decision == "allow" }
