package metadata

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"reflect"
	"testing"

	"raftmq/fsm/command"
)

// change applies a change as it comes from the Raft log, and returns its refusal.
func change(t testing.TB, tables *Tables, c command.Change) error {
	t.Helper()
	return changeBeside(t, tables, nil, c)
}

// changeBeside is change for a command whose effect depends on the commit log.
func changeBeside(t testing.TB, tables *Tables, log command.Log, c command.Change) error {
	t.Helper()
	encoded, err := command.AppendJSON(nil, c.Kind(), c)
	if err != nil {
		t.Fatal(err)
	}
	const head = 6
	result, err := tables.Apply(command.Command{Kind: c.Kind(), Payload: encoded[head:]}, log)
	if err != nil {
		t.Fatal(err)
	}
	return result.Err
}

func mustChange(t testing.TB, tables *Tables, changes ...command.Change) {
	t.Helper()
	for _, c := range changes {
		if err := change(t, tables, c); err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
	}
}

// twoGroups returns the tables of the home group a, which has admitted b, and of b.
func twoGroups(t testing.TB) (a, b *Tables) {
	a, b = New(), New()
	mustChange(t, a, command.Settings{BrokerGroupID: "1", ClusterName: "C", BrokerName: "a", AutoCreateTopic: true},
		command.BrokerGroup{Name: "b", ID: "2"}, command.BrokerGroup{Name: "a", ID: "1"})
	mustChange(t, b, command.Settings{BrokerGroupID: "2", ClusterName: "C", BrokerName: "b", AutoCreateTopic: true})
	return a, b
}

// copyTo brings a group's copy of another one's listing up to date, and returns how many buckets differed.
func copyTo(t testing.TB, to, from *Tables, l *Listing) int {
	testSettings, _ := from.Settings()
	c := command.ListingCopy{BrokerGroup: testSettings.BrokerName, Home: testSettings.BrokerName == "a", Head: &l.Head}
	for i, b := range l.Buckets {
		if b.Sum != to.Directory().Copy(c.BrokerGroup).Buckets[i].Sum {
			c.Buckets = append(c.Buckets, b)
		}
	}
	mustChange(t, to, c)
	return len(c.Buckets)
}

func topicOf(name string, queues int32) command.TopicPut {
	return command.TopicPut{Topic: command.TopicConfig{TopicName: name, ReadQueueNums: queues, WriteQueueNums: queues,
		Perm: 6}}
}

// TestCopiesCorrectThemselves: whatever has happened to either group since the last copy, a return to an older state
// included, both then see the same shares and shared tables.
func TestCopiesCorrectThemselves(t *testing.T) {
	a, b := twoGroups(t)
	mustChange(t, b, command.UserPut{User: command.User{Name: "imported"}, Create: true})
	copyTo(t, b, a, a.OwnListing(command.ListingHead{}, nil))
	random := rand.New(rand.NewPCG(1, 2))
	groups, listings, saved := []*Tables{a, b}, make([]*Listing, 2), make([][]byte, 2)
	for round := range 100 {
		for range random.IntN(8) {
			i, name := random.IntN(2), fmt.Sprint("n", random.IntN(12))
			switch g := groups[i]; random.IntN(11) {
			case 0, 1:
				mustChange(t, g, topicOf(name, 1+random.Int32N(3)))
			case 2:
				_ = g.DeleteTopic(command.TopicDelete{Topic: name}, nil)
			case 3:
				mustChange(t, g, command.KVPut{Namespace: AttributesNamespace, Key: name, Value: "message.type=FIFO"})
			case 4:
				_ = change(t, a, command.UserPut{User: command.User{Name: name, Secret: []byte{byte(round)}},
					Create: round%2 == 0})
			case 5:
				_ = change(t, a, command.UserDelete{Name: name})
			case 6:
				mustChange(t, a, command.KVPut{Namespace: "n", Key: name, Value: fmt.Sprint(round)},
					command.QuotasChange{Set: []command.Quota{{Name: name, MaxQueues: int64(1 + round)}}})
			case 7:
				_ = change(t, a, command.KVDelete{Namespace: "n", Key: name})
				mustChange(t, a, command.QuotasChange{Delete: []string{name}})
			case 8:
				_ = change(t, a, command.PermissionsPut{User: name,
					Permissions: []command.Permission{{Resource: "Topic:" + name}}})
			case 9:
				saved[i], _ = g.Export()
			case 10:
				if saved[i] != nil && g.Import(saved[i]) != nil {
					t.Fatal("an export cannot be imported")
				}
			}
		}
		for i, g := range groups {
			listings[i] = g.OwnListing(command.ListingHead{}, listings[i])
			if copyTo(t, groups[1-i], g, listings[i]); copyTo(t, groups[1-i], g,
				g.OwnListing(command.ListingHead{}, nil)) != 0 {
				t.Fatalf("round %d: a listing depends on the one before it", round)
			}
		}
		view := func(g *Tables) (all []any) {
			for _, name := range []string{"n0", "n1", "n2", "n3", "n4", "n5", "n6", "n7", "n8", "n9", "n10", "n11",
				"imported",
				"TBW102", "a", "b"} {
				user, permissions, exists := g.User(name)
				all = append(all, fmt.Sprint(g.Shares(name), user, permissions, exists))
			}
			return append(all, g.KVNamespace("n"), fmt.Sprint(g.Quotas().All))
		}
		if !reflect.DeepEqual(view(a), view(b)) {
			t.Fatalf("round %d:\n%v\n%v", round, view(a), view(b))
		}
	}
	if shares := b.Shares("TBW102"); len(shares) != 1 || shares[0].BrokerGroup != "a" {
		t.Errorf("topics are created in %+v", shares)
	}
}

// TestOneOwner: a further group changes nothing that it copies, and a name is never used for a second group.
func TestOneOwner(t *testing.T) {
	a, b := twoGroups(t)
	copyTo(t, b, a, a.OwnListing(command.ListingHead{}, nil))
	for _, c := range []command.Change{
		command.UserPut{User: command.User{Name: "u"}, Create: true}, command.UserDelete{Name: "u"},
		command.PermissionsPut{User: "u"}, command.PermissionsDelete{User: "u"}, command.QuotasChange{},
		command.KVPut{Namespace: OrderNamespace, Key: "t", Value: "b:1"}, command.KVDelete{Namespace: "n", Key: "k"},
		command.BrokerGroup{Name: "c", ID: "3"},
	} {
		if err := change(t, b, c); !errors.Is(err, ErrHomeOnly) {
			t.Errorf("%T: %v", c, err)
		}
	}
	mustChange(t, b, topicOf("t", 1))
	copyTo(t, a, b, b.OwnListing(command.ListingHead{}, nil))
	mustChange(t, a, command.BrokerGroup{Name: "b", ID: "2", State: command.BrokerGroupRetired})
	if a.Directory().Several() || len(a.Shares("t")) != 0 {
		t.Errorf("a retired group is still in routes: %+v", a.Shares("t"))
	}
	for _, c := range []command.Change{
		command.BrokerGroup{Name: "b", ID: "2"}, command.BrokerGroup{Name: "a", ID: "9"},
		command.ListingCopy{BrokerGroup: "x", Home: true}, command.ListingCopy{BrokerGroup: "a"},
	} {
		if change(t, a, c) == nil {
			t.Errorf("the home group takes %+v", c)
		}
	}
}

const goldenDirectory = `{"list":[{"name":"a","id":"1"},{"name":"b","id":"2"}],"copies":[{"brokerGroup":"b","head":` +
	`{"sum":7,"id":"2","nodes":[{"id":"b1","clientAddr":"h:1","number":1}],"standby":true},"buckets":[{"number":168,` +
	`"sum":9,"shares":[{"topic":"t","read":2,"write":1,"perm":6,"type":"FIFO","dedup":true}]}]}]}`

func TestDirectorySectionFormat(t *testing.T) {
	a, _ := twoGroups(t)
	share := command.Share{Topic: "t", Read: 2, Write: 1, Perm: 6, MessageType: FIFO, Dedup: true}
	mustChange(t, a, command.ListingCopy{
		BrokerGroup: "b",
		Head: &command.ListingHead{Sum: 7, ID: "2", Standby: true,
			Nodes: []command.ListedNode{{ID: "b1", ClientAddr: "h:1", Number: 1}}},
		Buckets: []command.ListingBucket{{Number: uint8(crc32.ChecksumIEEE([]byte("t"))), Sum: 9,
			Shares: []command.Share{share}}},
	})
	if got := string(a.directory.Capture()(nil)); got != goldenDirectory {
		t.Errorf("got  %s\nwant %s", got, goldenDirectory)
	}
	restored := New()
	install, err := restored.directory.Restore([]byte(goldenDirectory))
	if err != nil {
		t.Fatal(err)
	}
	install()
	if share.BrokerGroup = "b"; !reflect.DeepEqual(restored.Shares("t"), []command.Share{share}) {
		t.Errorf("restored: %+v", restored.Shares("t"))
	}
	testSettings, _ := a.Settings()
	if err := a.Detach(testSettings.BrokerGroupID + "-2-x"); err != nil || len(a.Shares("t")) != 1 {
		t.Errorf("a group that takes its own place has the shares %+v: %v", a.Shares("t"), err)
	}
	if err := a.Detach("drill"); err != nil || a.Directory().Several() || len(a.Shares("t")) != 0 {
		t.Errorf("the copy for a drill has the directory %+v: %v", a.Directory(), err)
	}
	if got := New().directory.Capture()(nil); len(got) != 0 {
		t.Errorf("a cluster of one group stores %s", got)
	}
}

func FuzzDirectorySection(f *testing.F) {
	f.Add([]byte(goldenDirectory))
	f.Add([]byte(`{"home":"a","joined":true,"copies":[{"brokerGroup":"a"}]}`))
	f.Add([]byte(`null`))
	f.Fuzz(func(t *testing.T, section []byte) {
		var first, second directoryPart
		install, err := first.Restore(section)
		if err != nil {
			return
		}
		install()
		stored := first.Capture()(nil)
		if install, err = second.Restore(stored); err != nil {
			t.Fatalf("%s cannot be read again: %v", stored, err)
		}
		if install(); !bytes.Equal(second.Capture()(nil), stored) {
			t.Errorf("%s has changed", stored)
		}
	})
}

func TestOnlyACommandThatMayChangeTheListingCountsItsVersion(t *testing.T) {
	a, _ := twoGroups(t)
	before := a.ListingVersion()
	mustChange(t, a, command.TierSweep{Version: 1}, topicOf("T", 1))
	if grown := a.ListingVersion() - before; grown != 1 {
		t.Errorf("the version has grown by %d", grown)
	}
}
