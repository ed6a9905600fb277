package guard

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftmq/fsm/command"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

var (
	probedResources = []string{"Topic", "Group", "Cluster"}
	probedActions   = []string{"none", "Pub", "Sub", "Create", "Update", "Delete", "Get", "All"}
	auditedRequest  = regexp.MustCompile(`change requested: (.*) user=`)
)

// TestReleasedRulesStay compares the name, the permissions and the audit line of each of RaftMQ's own requests with
// what the guard of release 0.4 did. The file was recorded with that guard, and is never recorded again.
func TestReleasedRulesStay(t *testing.T) {
	k := newKit(t, auth.Enforcing)
	k.user("admin", "Super")
	k.addProbingUsers()
	recorded, err := os.ReadFile("testdata/raftmq-0.4-rules.txt")
	if err != nil {
		t.Fatal(err)
	}
	for want := range strings.SplitSeq(strings.TrimSpace(string(recorded)), "\n\n") {
		var cmd remoting.Command
		if _, err := fmt.Sscan(want, &cmd.Code, &cmd.Body); err != nil {
			t.Fatal(err)
		}
		if got := k.describeRule(&cmd); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

// addProbingUsers adds users such as TopicGet, who may only Get topics, and do everything with the other resources.
func (k *kit) addProbingUsers() {
	for _, resource := range probedResources {
		for _, action := range probedActions {
			var permissions []command.Permission
			for _, other := range probedResources {
				name := other + ":" + other[:1]
				if other != resource {
					permissions = append(permissions, allow(name, "All"))
				} else if action != "none" {
					permissions = append(permissions, allow(name, action))
				}
			}
			k.user(resource+action, "", permissions...)
		}
	}
}

// describeRule says who may send a request, and what the audit log gets if an administrator sends the request twice.
func (k *kit) describeRule(cmd *remoting.Command) string {
	r := rules[cmd.Code]
	text := fmt.Sprintf("%d %s\n%s fresh=%t always=%t shared=%t\n", cmd.Code, cmd.Body, cmd.Name(), r.fresh, r.always,
		r.shared)
	for _, resource := range probedResources {
		enough := slices.DeleteFunc(slices.Clone(probedActions), func(action string) bool {
			return k.check(resource+action, cmd) != ""
		})
		if len(enough) == len(probedActions) {
			enough = []string{"any"}
		}
		text += fmt.Sprintf("%s=%s ", resource, enough)
	}
	k.log.Reset()
	k.check("admin", cmd)
	text += fmt.Sprintf("administrator=%t node=%t", k.check("admin", cmd) == "", k.check(auth.NodeUser, cmd) == "")
	if lines := auditedRequest.FindAllStringSubmatch(k.log.String(), -1); len(lines) > 0 {
		text += fmt.Sprintf("\naudit lines=%d %s", len(lines), lines[0][1])
	}
	return text
}
