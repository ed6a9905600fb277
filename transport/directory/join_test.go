package directory

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
)

// TestWhoMayJoin: the home group admits a broker group again and again, and no other under a name that is taken.
func TestWhoMayJoin(t *testing.T) {
	raft := messagingtest.Open(t, messagingtest.Settings(), store.Config{})
	svc := raft.Service()
	defer svc.Close()
	raft.Lead(1)
	home, _ := raft.Tables.Settings()
	e := &Exchange{cfg: Config{Own: home.BrokerName, Home: home.BrokerName, Tables: raft.Tables, Commit: svc.Commit,
		Logger: svc.Logger}}
	commit := func(change command.Change) {
		t.Helper()
		if err := svc.Commit(t.Context(), change); err != nil {
			t.Fatal(err)
		}
	}
	applies := func(name, id, refusal string, nodes ...string) {
		t.Helper()
		a := application{home, nodes, name == "with-bucket"}
		a.Settings.BrokerName, a.Settings.BrokerGroupID = name, id
		_, err := e.admit(t.Context(), a)
		if refusal == "" && err != nil ||
			refusal != "" && (!errors.As(err, &Refusal{}) || !strings.Contains(err.Error(), refusal)) {
			t.Errorf("%s with id %q: %v, want %q", name, id, err, refusal)
		}
	}
	applies("b", "B", "need feature level")
	commit(command.Raise{Level: command.LevelBrokerGroups})
	commit(command.TopicPut{Topic: messaging.NewTopic("orders", 1)})
	commit(command.NodePut{ID: "a1"})

	applies("b", "", "") // only a check, which takes no name
	applies("b", "B", "")
	applies("b", "B", "")
	applies("b", "other", "has a broker group b already")
	applies("orders", "C", "topic orders exists")
	applies("c-standby", "C", "routes use names")
	applies("c-replicas", "C", "routes use names")
	applies("c", "C", "has a node a1", "c1", "a1")
	commit(command.Raise{Level: command.LevelTier})
	commit(raft.Tables.SettingChanges("tieredStorage", "true")[0])
	applies("c", "", "need --bucket", "c1")
	applies("with-bucket", "", "", "c1")
	commit(command.BrokerGroup{Name: "b", ID: "B", State: command.BrokerGroupRetired})
	applies("b", "B", "was retired")
	for i := 1; i < command.MaxBrokerGroups; i++ {
		applies(fmt.Sprint("c", i), "C", "")
	}
	applies("d", "D", "at most")
	e.cfg.Home = "x"
	applies("d", "D", "use --home-group x")
}
