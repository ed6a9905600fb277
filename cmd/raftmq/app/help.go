package app

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// purposes are the headings of raftmq --help, each with the names of its commands.
var purposes = []struct{ title, commands string }{
	{"Run RaftMQ:", "server gateway"},
	{"Send and read messages:", "produce consume tail message timer transaction dlq"},
	{"Manage topics and consumer groups:", "topic group quota apply export"},
	{"Operate a cluster:", "cluster node config bucket"},
	{"Secure a cluster:", "security user acl"},
	{"Measure and investigate:", "bench debug store"},
	{"Set up this tool:", "context version"},
}

// groupByPurpose uses cobra's groups, which its default help prints without a template.
func groupByPurpose(root *cobra.Command) {
	for _, purpose := range purposes {
		root.AddGroup(&cobra.Group{ID: purpose.title, Title: purpose.title})
		for _, cmd := range root.Commands() {
			if slices.Contains(strings.Fields(purpose.commands), cmd.Name()) {
				cmd.GroupID = purpose.title
			}
		}
	}
	last := purposes[len(purposes)-1].title
	root.SetHelpCommandGroupID(last)
	root.SetCompletionCommandGroupID(last)
}
