package api

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"raftmq/transport/auth/action"
	"raftmq/transport/remoting"
)

// Senders says who may send an operation. Nodes may send all operations.
type Senders int

// The senders of operations.
const (
	// Users are all users of access control. Operation.Needs narrows them, or the handler leaves out what the user may
	// not see.
	Users Senders = iota + 1
	// ClusterReaders are the users who have the permission Get on the cluster.
	ClusterReaders
	Administrators
	OnlyNodes
)

// Permissions is what Operation.Needs asks. The request is refused unless its user has all that was asked for.
// auth.Question implements it, and documents the methods.
type Permissions interface {
	Topic(name []byte, do action.Set)
	Group(name []byte, do action.Set)
	Cluster(do action.Set)
	Offsets(group, topic string, do action.Set)
	SetsRetention(topic string, retention time.Duration)
	DeletesOwnPart(topic []byte)
}

// Rule is what access control needs of an Operation. Its functions take the body of a request.
type Rule struct {
	Code                                       int32
	For                                        Senders
	Fresh, AlwaysChecked, CheckedAgain, Polled bool
	WhileCatchingUp, Changes                   bool
	// Needs returns an error if the body cannot be decoded.
	Needs func(p Permissions, body []byte) error
	// Audit returns the text for the audit log, and whether the request gets a line there.
	Audit func(body []byte) (text string, audited bool)
	// AuditedName returns the name that a request has in the audit log.
	AuditedName func(body []byte) string
}

// rules is written only while the package is initialized.
var rules []Rule

// Rules returns the rules of all operations that say who may send them.
func Rules() []Rule { return slices.Clone(rules) }

func (op *Operation[Request, Response]) rule() Rule {
	return Rule{
		Code:            op.Code,
		For:             op.For,
		Fresh:           op.Fresh || op.Changes,
		AlwaysChecked:   op.AlwaysChecked,
		CheckedAgain:    op.CheckedAgain,
		Polled:          op.Polled,
		WhileCatchingUp: op.WhileCatchingUp,
		Changes:         op.Changes,
		Needs:           op.needs,
		Audit:           op.audit,
		AuditedName:     op.auditedName,
	}
}

func (op *Operation[Request, Response]) needs(p Permissions, body []byte) error {
	if op.Needs == nil {
		return nil
	}
	var request Request
	if err := json.Unmarshal(body, &request); err != nil {
		return err
	}
	op.Needs(p, request)
	return nil
}

func (op *Operation[Request, Response]) audit(body []byte) (text string, audited bool) {
	var request Request
	if !op.Changes || op.OnlyReads != nil && json.Unmarshal(body, &request) == nil && op.OnlyReads(request) {
		return "", false
	}
	if op.Audit == nil {
		return string(body[:min(len(body), MaxAudited)]), true
	}
	_ = json.Unmarshal(body, &request) // The handler refuses a body that cannot be read.
	return op.Audit(request), true
}

func (op *Operation[Request, Response]) auditedName(body []byte) string {
	var request Request
	if op.AuditedAs == nil || json.Unmarshal(body, &request) != nil {
		return op.Name
	}
	return remoting.RequestCodeName(cmp.Or(op.AuditedAs(request), op.Code))
}

// AuditInConsole is Rule.Audit for a request that the console sends for its caller.
func (op *Operation[Request, Response]) AuditInConsole(request Request) (text string, audited bool) {
	if op.ConsoleAudit != nil {
		return op.ConsoleAudit(request), true
	}
	body, _ := json.Marshal(request) // Sending the request has reported this error.
	return op.audit(body)
}

// MaxAudited is how many bytes a line of the audit log shows of a body or a reason.
const MaxAudited = 300

// Shown cuts a name of any length for a log line or a refusal.
func Shown(name []byte) string {
	const most = 64
	if len(name) > most {
		return fmt.Sprintf("%q…", name[:most])
	}
	return string(name)
}
