package adminclient

import (
	"encoding/json"
	"testing"

	"raftmq/transport/api"
)

// TestMergeHistory: another node's points fill the gaps at their own times, and each leader change stands once.
func TestMergeHistory(t *testing.T) {
	read := func(text string) *api.History {
		h := new(api.History)
		if err := json.Unmarshal([]byte(text), h); err != nil {
			t.Fatal(err)
		}
		return h
	}
	h := read(`{"start":20,"step":10,"series":{"in":[null,2.5,null]},"disks":{"n1":[null,1,1]},
		"leaderChanges":[{"at":33,"leader":"n1","term":3}]}`)
	mergeHistory(h, read(`{"start":10,"step":10,"series":{"in":[7,1,9]},"disks":{"n2":[0.1,0.2,0.3]},
		"leaderChanges":[{"at":21,"leader":"n2","term":2},{"at":32,"leader":"n1","term":3}]}`))
	const want = `{"start":20,"step":10,"series":{"in":[1,2.5,null]},"disks":{"n1":[null,1,1],"n2":[0.2,0.3,null]},` +
		`"leaderChanges":[{"at":21,"leader":"n2","term":2},{"at":32,"leader":"n1","term":3}]}`
	if got, err := json.Marshal(h); string(got) != want {
		t.Errorf("%s, %v, want %s", got, err, want)
	}
}

// TestAddHistory: a broker group counts from its first point on, and a later gap in it is a gap in the sum.
func TestAddHistory(t *testing.T) {
	var sum *api.History
	for _, text := range []string{
		`{"start":20,"step":10,"series":{"in":[1,2,3,4],"send99":[5,null,5,5]},"disks":{"a1":[1,1,1,1]},
			"leaderChanges":[{"at":33,"leader":"a1","term":2}]}`,
		`{"start":30,"step":10,"series":{"in":[10,null,30,40],"send99":[9,null,1,1]},"disks":{"b1":[0.5,0.5,0.5,0.5]},
			"leaderChanges":[{"at":31,"leader":"b1","term":2}]}`,
	} {
		part := new(api.History)
		if err := json.Unmarshal([]byte(text), part); err != nil {
			t.Fatal(err)
		} else if sum == nil {
			sum = emptyLike(part)
		}
		addHistory(sum, part)
	}
	const want = `{"start":20,"step":10,"series":{"in":[1,12,null,34],"send99":[5,9,5,5]},` +
		`"disks":{"a1":[1,1,1,1],"b1":[null,0.5,0.5,0.5]},` +
		`"leaderChanges":[{"at":31,"leader":"b1","term":2},{"at":33,"leader":"a1","term":2}]}`
	if got, err := json.Marshal(sum); string(got) != want {
		t.Errorf("%s, %v, want %s", got, err, want)
	}
}
