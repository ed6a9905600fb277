package broker

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"raftmq/membership/clients"
)

func TestTheRememberedIDsOfGoConsumersAreBounded(t *testing.T) {
	remembered := goConsumers{ids: newCache[[]string]()}
	conn := numberedConn(1)
	note := func(id string) []string {
		client := clients.Client{Conn: conn, ID: id}
		remembered.note(&clients.Heartbeat{Client: client, Consumers: []clients.Consumer{{Group: "g"}}})
		return remembered.candidates("g", clients.Client{Conn: conn})
	}
	longest := strings.Repeat("x", maxCandidateBytes)
	want := []string{longest}
	for _, id := range []string{longest, longest + "x", longest} {
		if got := note(id); !slices.Equal(got, want) {
			t.Fatalf("after an id of %d bytes, the ids are %q", len(id), got)
		}
	}
	for i := range maxCandidates {
		id := strconv.Itoa(i)
		want = slices.Insert(want, 0, id)
		want = want[:min(len(want), maxCandidates)]
		if got := note(id); !slices.Equal(got, want) {
			t.Fatalf("the ids are %q, want %q", got, want)
		}
	}
}
