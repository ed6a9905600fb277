package guard

import (
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// senders has the check for each value of api.Senders.
var senders = map[api.Senders]func(*auth.Question, *remoting.Command){
	api.Users:          anyUser,
	api.ClusterReaders: onCluster(auth.Get),
	api.Administrators: administrator,
	api.OnlyNodes:      onlyNodes,
}

// withOperations adds the rules that package api declares to a table.
func withOperations(table map[int32]rule) map[int32]rule {
	for _, op := range api.Rules() {
		inBody := func(q *auth.Question, cmd *remoting.Command) {
			if !q.Decided() {
				readable(q, op.Needs(q, cmd.Body))
			}
		}
		table[op.Code] = rule{
			ask:       need(senders[op.For], inBody).ask,
			fresh:     op.Fresh,
			always:    op.AlwaysChecked,
			shared:    op.CheckedAgain,
			operation: &op,
		}
	}
	return table
}
