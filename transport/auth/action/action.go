// Package action names what may be done to a topic, a consumer group or the cluster, in RocketMQ's words. It is apart
// from package auth so that the declarations of package api, which clients import too, can name permissions.
package action

import "strings"

// Set is one action, or several.
type Set uint8

// Actions.
const (
	Pub Set = 1 << iota
	Sub
	Create
	Update
	Delete
	Get
	List
	All Set = 1<<iota - 1
)

// Separately makes each action of a set be decided by itself, and one is enough, so that a denial of Pub leaves a
// consumer the topic's route. Without it, a set is decided by the most specific permission that has one of its actions.
const Separately Set = All + 1

const (
	// Read is what shows messages.
	Read = Sub | Get
	// Describe is what shows routes, settings, offsets and statistics: whoever uses a topic may see them.
	Describe = Pub | Sub | Get | Separately
	// DescribeGroup is the same for a group, to which nobody publishes.
	DescribeGroup = Describe &^ Pub
)

// Names has each action with its name.
var Names = []struct {
	Action Set
	Name   string
	says   string // in refusals
}{
	{All, "All", "do everything with"},
	{Pub, "Pub", "publish to"},
	{Sub, "Sub", "subscribe to"},
	{Create, "Create", "create"},
	{Update, "Update", "change"},
	{Delete, "Delete", "delete"},
	{Get, "Get", "see"},
	{List, "List", "list"},
}

// String says in refusals what a set of actions is needed for.
func (a Set) String() string {
	if a == Read {
		return "read"
	}
	for _, n := range Names {
		if a == n.Action {
			return n.says
		}
	}
	return "use"
}

// Parse returns the action of a name, in upper or lower case.
func Parse(name string) (Set, bool) {
	for _, n := range Names {
		if strings.EqualFold(n.Name, name) {
			return n.Action, true
		}
	}
	return 0, false
}
