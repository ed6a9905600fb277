package console

import (
	"context"
	"net/http"

	"raftmq/commitlog/record"
	"raftmq/transport/auth"
)

var sessionRoutes = []route{
	get("/v1/session", "getSession", anybody, (*Console).session, "Show what the caller may do, and how to sign in"),
	post("/v1/session", "signIn", anybody, (*Console).signIn, "Get a token for a user of access control"),
	get("/v1/allowed", "getAllowedActions", overview, (*Console).allowed, "Show which actions the caller may take"),
}

type session struct {
	Right   string `json:"right" doc:"none, overview, operate or administer."`
	Tokens  bool   `json:"tokens" doc:"Whether the node has tokens."`
	Users   bool   `json:"users" doc:"Whether users of access control can sign in."`
	User    string `json:"user,omitempty"`
	Node    string `json:"node,omitempty"`
	Cluster string `json:"cluster,omitempty"`
}

// session tells a caller where it is and what it may do.
func (c *Console) session(_ context.Context, r *request, _ ignoredQuery) (session, error) {
	s := session{Right: rightNames[r.caller.may], Tokens: c.cfg.Access.Tokens != nil, Users: c.cfg.Users.HasUsers()}
	if r.caller.user != nil {
		s.User = r.caller.name
	}
	if r.caller.may >= overview {
		s.Node = c.cfg.NodeID
		s.Cluster = c.cfg.ClusterName
	}
	return s, nil
}

type signInBody struct {
	User   string `json:"user" doc:"The access key."`
	Secret string `json:"secret" doc:"The secret key."`
}

type sessionToken struct {
	Token        string `json:"token"`
	ValidSeconds int64  `json:"validSeconds"`
}

func (c *Console) signIn(_ context.Context, r *request, body signInBody) (sessionToken, error) {
	if !c.cfg.Users.HasUsers() {
		return sessionToken{}, refuse(http.StatusConflict, "node %s has no users: it runs without a security folder",
			c.cfg.NodeID)
	}
	r.delay = c.cfg.Users.Delay([]byte(body.User), addressOf(r.Request))
	pass, err := c.cfg.Users.SignIn(body.User, body.Secret, addressOf(r.Request))
	return sessionToken{pass, int64(auth.PassLife.Seconds())}, unauthorized(err)
}

type allowedQuery struct {
	Topic string `query:"topic" doc:"Adds the actions on this topic."`
	Group string `query:"group" doc:"Adds the actions on this consumer group."`
}

type allowedActions struct {
	SeeCluster bool `json:"seeCluster"`
	MoveLeader bool `json:"moveLeader"`
	*topicActions
	*groupActions
}

type topicActions struct {
	Read        bool `json:"read"`
	Send        bool `json:"send"`
	ChangeTopic bool `json:"changeTopic"`
	DeleteTopic bool `json:"deleteTopic"`
}

type groupActions struct {
	ChangeGroup     bool `json:"changeGroup"`
	DeleteGroup     bool `json:"deleteGroup"`
	Reset           bool `json:"reset"`
	Resend          bool `json:"resend"`
	ReadDeadLetters bool `json:"readDeadLetters"`
}

// allowed tells the pages which of their buttons will work for a topic or consumer group. It decides nothing.
func (c *Console) allowed(_ context.Context, r *request, q allowedQuery) (allowedActions, error) {
	user := r.caller.user
	operates := r.caller.may >= operate
	onTopic := func(name string, do auth.Action) bool { return operates && (user == nil || user.MayTopic(name, do)) }
	onGroup := func(do auth.Action) bool { return operates && (user == nil || user.MayGroup(q.Group, do)) }
	may := allowedActions{
		SeeCluster: user == nil || user.MayCluster(auth.Get),
		MoveLeader: operates && (user == nil || user.Administers()),
	}
	if q.Topic != "" {
		may.topicActions = &topicActions{
			Read:        onTopic(q.Topic, auth.Sub),
			Send:        onTopic(q.Topic, auth.Pub),
			ChangeTopic: onTopic(q.Topic, auth.Create),
			DeleteTopic: onTopic(q.Topic, auth.Delete),
		}
	}
	if q.Group != "" {
		may.groupActions = &groupActions{
			ChangeGroup:     onGroup(auth.Create),
			DeleteGroup:     onGroup(auth.Delete),
			Reset:           onGroup(auth.Update),
			Resend:          onGroup(auth.Update),
			ReadDeadLetters: onTopic(record.DLQPrefix+q.Group, auth.Sub),
		}
	}
	return may, nil
}
