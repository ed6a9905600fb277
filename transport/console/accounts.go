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

func (c *Console) users(ctx context.Context, r *request) (any, error) {
	list := r.list()
	if err := r.check(); err != nil {
		return nil, err
	}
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

// existingUser ends the input of a request about the user in its path, and returns that user.
func (c *Console) existingUser(ctx context.Context, r *request) (adminclient.User, error) {
	name := r.userName(r.PathValue("user"))
	if err := r.check(); err != nil {
		return adminclient.User{}, err
	}
	return c.findUser(ctx, name)
}

type userAnswer struct {
	adminclient.User
	Permissions []adminclient.Permission `json:"permissions"`
}

func (c *Console) user(ctx context.Context, r *request) (any, error) {
	u, err := c.existingUser(ctx, r)
	if err != nil {
		return nil, err
	}
	permissions, err := c.admin.Users().Permissions(ctx, u.Name)
	return userAnswer{u, permissions}, err
}

// keysAnswer has a secret key only if the request has made one.
type keysAnswer struct {
	AccessKey string `json:"accessKey"`
	SecretKey string `json:"secretKey,omitempty"`
}

func (c *Console) createUser(ctx context.Context, r *request) (any, error) {
	var body struct {
		Name          string `json:"name"`
		Administrator bool   `json:"administrator"`
	}
	r.decode(&body)
	u := remoting.UserInfo{
		Username: r.userName(body.Name),
		Password: rand.Text(),
		UserType: choose(&body.Administrator, command.UserSuper, command.UserNormal),
	}
	if err := r.check(); err != nil {
		return nil, err
	}
	_, err := c.admin.Users().Manage(ctx, remoting.RequestAuthCreateUser, u)
	c.audit(r, err, remoting.RequestAuthCreateUser, "user=%s type=%s", u.Username, u.UserType)
	return keysAnswer{u.Username, u.Password}, err
}

func (c *Console) changeUser(ctx context.Context, r *request) (any, error) {
	var body struct {
		Administrator *bool `json:"administrator,omitempty"`
		Enabled       *bool `json:"enabled,omitempty"`
		NewSecret     bool  `json:"newSecret,omitempty"`
		OldSecret     *bool `json:"oldSecret,omitempty"`
	}
	r.decode(&body)
	if body.OldSecret != nil && *body.OldSecret && !body.NewSecret {
		r.wrong("oldSecret can be true only with newSecret")
	}
	was, err := c.existingUser(ctx, r)
	if err != nil {
		return nil, err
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
	return keysAnswer{u.Username, u.Password}, err
}

func (c *Console) deleteUser(ctx context.Context, r *request) (any, error) {
	r.decode(&struct{}{})
	u, err := c.existingUser(ctx, r)
	if err != nil {
		return nil, err
	}
	_, err = c.admin.Users().Manage(ctx, remoting.RequestAuthDeleteUser, nil, "username", u.Name)
	c.audit(r, err, remoting.RequestAuthDeleteUser, "username=%s", u.Name)
	return map[string]string{"deleted": u.Name}, err
}

func (c *Console) setPermission(ctx context.Context, r *request) (any, error) {
	var body struct {
		Resource string   `json:"resource"`
		Decision string   `json:"decision"`
		Actions  []string `json:"actions"`
		Sources  []string `json:"sources,omitempty"`
		Default  bool     `json:"default,omitempty"`
		Additive bool     `json:"additive,omitempty"`
	}
	r.decode(&body)
	if body.Decision != "allow" && body.Decision != "deny" {
		r.wrong("decision %.40q: allowed: allow, deny", body.Decision)
	}
	u, err := c.existingUser(ctx, r)
	if err != nil {
		return nil, err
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

func (c *Console) deletePermission(ctx context.Context, r *request) (any, error) {
	var body struct {
		Resource string `json:"resource"`
		Default  bool   `json:"default,omitempty"`
	}
	r.decode(&body)
	if body.Resource == "" { // it would delete all
		r.wrong("resource is required")
	}
	u, err := c.existingUser(ctx, r)
	if err != nil {
		return nil, err
	}
	err = c.admin.Users().DeletePermission(ctx,
		adminclient.Permission{User: u.Name, Resource: body.Resource, Default: body.Default})
	c.audit(r, err, remoting.RequestAuthDeleteACL, "subject=%s%s %s", remoting.SubjectUser, u.Name, asked(body))
	return map[string]string{"deleted": body.Resource}, err
}
