// Package drill causes incidents on real nodes, and checks that an operator would see them: in the alerts of a real
// Prometheus with the shipped rules, in "raftmq cluster status", on the console's first page in a browser, and in the
// panels of the shipped Grafana dashboard. scripts/drill runs it.
//
// Every drill has three nodes and a Prometheus of its own, on loopback, and goes through the same steps (run.go).
package drill

import "slices"

// Drill is one incident.
type Drill struct {
	Name  string
	About string
	// Signs are the alerts that must fire.
	Signs []Sign

	// panels are the titles of the dashboard's panels that must show a value above 0 in this drill. Panels that no
	// drill names must have data in every drill.
	panels []string
	// flags are server flags beside those of all drills.
	flags []string
	// stock makes the steady traffic come from a stock producer. Otherwise the producer finds a new leader at once.
	stock bool
	// leaderless says that the incident leaves the cluster without a leader.
	leaderless bool
	// prepare, if not nil, runs before the nodes start.
	prepare func(s *site)
	// cause begins the incident and returns what ends it.
	cause func(s *site) (cure func())
}

// Sign is how an incident shows.
type Sign struct {
	Alert string

	// labels are those that each firing alert of this name must have.
	labels map[string]string
	// status is a regular expression for what "raftmq cluster status" says, and console for the console's first page
	// if that has other words.
	status, console string
	// remembered says that status and console report the incident for some time after its cure.
	remembered bool
}

// All returns the drills, the longest first.
func All() []Drill {
	return slices.Concat(diskDrills(), replicaDrills(), groupDrills(), stuckDrills(), quotaDrills(),
		liteDrills(), transactionDrills(), nodeDrills(), bucketOutageDrills(), rocketMQDrills())
}

func onNode(id string) map[string]string    { return map[string]string{"instance": id} }
func ofGroup(name string) map[string]string { return map[string]string{"consumer_group": name} }
