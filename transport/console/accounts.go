package console

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"

	"raftmq/fsm/command"
	"raftmq/transport/adminclient"
	"raftmq/transport/remoting"
)

var accountRoutes = []route{
	view("/v1/users", "listUsers", administer, (*Console).users, "List users"),
	post("/v1/users", "createUser", administer, (*Console).createUser, "Create a user, and show the secret key once"),
	view("/v1/users/{user}", "getUser", administer, (*Console).user, "Show a user and the user's permissions"),
	post("/v1/users/{user}", "changeUser", administer, (*Console).changeUser,
		"Change a user, or make a new secret key"),
	post("/v1/users/{user}/delete", "deleteUser", administer, (*Console).deleteUser, "Delete a user"),
	post("/v1/users/{user}/permissions", "setPermission", administer, (*Console).setPermission,
		"Set a user's permission on a resource"),
	post("/v1/users/{user}/permissions/delete", "deletePermission", administer, (*Console).deletePermission,
		"Delete a user's permission on a resource"),
}

// The administration of users and permissions. The node makes each secret key, and shows it once.

func (r *request) userName(name string) string {
	if err := command.CheckUserName(name); err != nil {
		r.wrong("user %.140q: %v", name, err)
	}
	return name
}

// choose returns one of two texts for a field of a body, and "" if the field is missing.
func choose(field *bool, ifTrue, ifFalse string) string {
	switch {
	case field == nil:
		return ""
	case *field:
		return ifTrue
	}
	return ifFalse
}

func (c *Console) users(ctx context.Context, _ *request, q listQuery) (page[adminclient.User], error) {
	list := q.request()
	users, err := c.admin.Users().List(ctx)
	users = slices.DeleteFunc(users,
		func(u adminclient.User) bool { return u.Name <= list.After || !matches(list, u.Name) })
	slices.SortFunc(users, func(x, y adminclient.User) int { return strings.Compare(x.Name, y.Name) })
	return pageOf(users[:min(len(users), list.Limit)], len(users) > list.Limit,
		func(u adminclient.User) string { return u.Name }), err
}

func (c *Console) findUser(ctx context.Context, name string) (adminclient.User, error) {
	users, err := c.admin.Users().List(ctx)
	if err != nil {
		return adminclient.User{}, err
	}
	if at := slices.IndexFunc(users, func(u adminclient.User) bool { return u.Name == name }); at >= 0 {
		return users[at], nil
	}
	return adminclient.User{}, refuse(http.StatusNotFound, "user %s does not exist", name)
}

type userDetails struct {
	adminclient.User
	Permissions []adminclient.Permission `json:"permissions"`
}

func (c *Console) user(ctx context.Context, r *request, _ none) (userDetails, error) {
	u, err := c.findUser(ctx, r.PathValue("user"))
	if err != nil {
		return userDetails{}, err
	}
	permissions, err := c.admin.Users().Permissions(ctx, u.Name)
	return userDetails{u, permissions}, err
}

// userKeys has a secret key only if the request has made one.
type userKeys struct {
	AccessKey string `json:"accessKey"`
	SecretKey string `json:"secretKey,omitempty"`
}

type newUserBody struct {
	Name          string `json:"name"`
	Administrator bool   `json:"administrator,omitempty"`
}

func (c *Console) createUser(ctx context.Context, r *request, body newUserBody) (userKeys, error) {
	u := remoting.UserInfo{
		Username: r.userName(body.Name),
		Password: rand.Text(),
		UserType: choose(&body.Administrator, command.UserSuper, command.UserNormal),
	}
	if err := r.check(); err != nil {
		return userKeys{}, err
	}
	_, err := c.admin.Users().Manage(ctx, remoting.RequestAuthCreateUser, u)
	c.audit(r, err, remoting.RequestAuthCreateUser, "user=%s type=%s", u.Username, u.UserType)
	return userKeys{u.Username, u.Password}, err
}

type userChangeBody struct {
	Administrator *bool `json:"administrator,omitempty"`
	Enabled       *bool `json:"enabled,omitempty"`
	NewSecret     bool  `json:"newSecret,omitempty" doc:"Gives the user a new secret key."`
	OldSecret     *bool `json:"oldSecret,omitempty" doc:"Whether the previous secret key stays valid."`
}

func (c *Console) changeUser(ctx context.Context, r *request, body userChangeBody) (userKeys, error) {
	if body.OldSecret != nil && *body.OldSecret && !body.NewSecret {
		return userKeys{}, refuse(http.StatusBadRequest, "oldSecret can be true only with newSecret")
	}
	was, err := c.findUser(ctx, r.PathValue("user"))
	if err != nil {
		return userKeys{}, err
	}
	u := remoting.UserInfo{
		Username:   was.Name,
		UserType:   choose(body.Administrator, command.UserSuper, command.UserNormal),
		UserStatus: choose(body.Enabled, command.UserEnabled, command.UserDisabled),
		OldSecret:  body.OldSecret,
	}
	if body.NewSecret {
		u.Password = rand.Text()
	}
	_, err = c.admin.Users().Manage(ctx, remoting.RequestAuthUpdateUser, u)
	c.audit(r, err, remoting.RequestAuthUpdateUser, "user=%s %s", u.Username, asked(body))
	return userKeys{u.Username, u.Password}, err
}

func (c *Console) deleteUser(ctx context.Context, r *request, _ none) (deletion, error) {
	u, err := c.findUser(ctx, r.PathValue("user"))
	if err != nil {
		return deletion{}, err
	}
	_, err = c.admin.Users().Manage(ctx, remoting.RequestAuthDeleteUser, nil, "username", u.Name)
	c.audit(r, err, remoting.RequestAuthDeleteUser, "username=%s", u.Name)
	return deletion{u.Name}, err
}

type permissionBody struct {
	Resource string   `json:"resource" doc:"For example Topic:orders*, Group:billing or Cluster:*."`
	Decision string   `json:"decision" doc:"allow or deny."`
	Actions  []string `json:"actions" doc:"Any of Pub, Sub, Create, Update, Delete, Get, List and All."`
	Sources  []string `json:"sources,omitempty" doc:"The IP addresses or ranges from which it applies."`
	Default  bool     `json:"default,omitempty" doc:"Applies only to names that no other permission matches."`
	Additive bool     `json:"additive,omitempty" doc:"Leaves the other actions to less specific permissions."`
}

func (c *Console) setPermission(ctx context.Context, r *request, body permissionBody) (adminclient.Permission, error) {
	if body.Decision != "allow" && body.Decision != "deny" {
		return adminclient.Permission{}, refuse(http.StatusBadRequest, "decision %.40q: allowed: allow, deny",
			body.Decision)
	}
	u, err := c.findUser(ctx, r.PathValue("user"))
	if err != nil {
		return adminclient.Permission{}, err
	}
	p := adminclient.Permission{
		User:      u.Name,
		Resource:  body.Resource,
		Decision:  body.Decision,
		Actions:   body.Actions,
		Sources:   body.Sources,
		Default:   body.Default,
		Exclusive: !body.Additive && body.Decision == "allow",
	}
	err = c.admin.Users().SetPermission(ctx, p)
	c.audit(r, err, remoting.RequestAuthUpdateACL, "subject=%s%s %s", remoting.SubjectUser, u.Name, asked(body))
	return p, err
}

type permissionNameBody struct {
	Resource string `json:"resource"`
	Default  bool   `json:"default,omitempty"`
}

func (c *Console) deletePermission(ctx context.Context, r *request, body permissionNameBody) (deletion, error) {
	if body.Resource == "" { // it would delete all
		return deletion{}, refuse(http.StatusBadRequest, "resource is required")
	}
	u, err := c.findUser(ctx, r.PathValue("user"))
	if err != nil {
		return deletion{}, err
	}
	err = c.admin.Users().DeletePermission(ctx,
		adminclient.Permission{User: u.Name, Resource: body.Resource, Default: body.Default})
	c.audit(r, err, remoting.RequestAuthDeleteACL, "subject=%s%s %s", remoting.SubjectUser, u.Name, asked(body))
	return deletion{body.Resource}, err
}
