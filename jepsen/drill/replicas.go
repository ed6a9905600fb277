package drill

import (
	"fmt"
	"os"
	"path/filepath"

	"raftmq/jepsen/nemesis"
)

// replicaDrills are incidents in the data of single nodes.
func replicaDrills() []Drill {
	return []Drill{{
		Name:   "replica-behind",
		About:  "a node that was away fetches the log too slowly",
		Signs:  []Sign{{Alert: "RaftMQReplicaBehind", labels: onNode("n3"), status: `n3: is far behind`}},
		panels: []string{"Log that a node still has to fetch"},
		flags:  []string{"--raft-trailing-bytes", "0"},
		cause:  fetchSlowly,
	}, {
		Name:   "damaged-data",
		About:  "a bit flips on two nodes while the third is down",
		Signs:  []Sign{{Alert: "RaftMQDamagedData", status: `n[12]: .*are damaged`}},
		panels: []string{"Damaged ranges"},
		cause:  flipBits,
	}, {
		Name:  "replicas-differ",
		About: "two nodes hold different tables while the third is down",
		Signs: []Sign{{Alert: "RaftMQReplicasDiffer", status: `REPLICAS DIFFER`}},
		cause: func(s *site) func() {
			s.catchUp()
			start := s.kill("n3")
			s.makeDifferent("n2")
			return start
		},
	}, {
		Name:  "data-aside",
		About: "one node differs from the majority and sets its data aside",
		Signs: []Sign{{Alert: "RaftMQDataSetAside", labels: onNode("n3"), status: `n3: has set data aside`}},
		cause: func(s *site) func() {
			s.makeDifferent("n3")
			return func() { s.must(os.RemoveAll(filepath.Join(s.node("n3").DataDir, "aside"))) }
		},
	}}
}

func fetchSlowly(s *site) (cure func()) {
	n := s.node("n3")
	s.must(n.Stop(s.limited()))
	s.fill("bulk", 24)
	s.catchUp()
	s.snapshot()
	n.Flags = []string{"--catch-up-rate", "4KiB"} // It would take more than the hour of the rule.
	s.must(n.Start())
	return func() { s.restart(n) }
}

func flipBits(s *site) (cure func()) {
	s.catchUp()
	s.snapshot() // After a restart, a node would otherwise write the bytes again from its Raft log.
	start := s.kill("n3")
	s.leader()
	for _, n := range s.running() {
		f, err := os.OpenFile(filepath.Join(n.DataDir, "store", "commitlog", fmt.Sprintf("%020d", 0)), os.O_RDWR, 0)
		s.must(err)
		defer f.Close()
		const inFirstBody = 150
		b := make([]byte, 1)
		_, err = f.ReadAt(b, inFirstBody)
		s.must(err)
		b[0] ^= 4
		_, err = f.WriteAt(b, inFirstBody)
		s.must(err)
	}
	for _, n := range s.running() {
		s.raftmq("cluster", "scrub", "--node", n.ID)
	}
	return start
}

func (s *site) makeDifferent(id string) {
	s.raftmq("topic", "create", "settings", "--queues", "1")
	s.catchUp()
	s.must(nemesis.MakeDifferent(s.limited(), s.node(id), "settings"))
	s.must(s.node(id).Start())
}
