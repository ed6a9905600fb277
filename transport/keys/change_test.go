package keys

import (
	"crypto/tls"
	"errors"
	"path/filepath"
	"reflect"
	"testing"

	"raftmq/transport/api"

	"github.com/hashicorp/go-hclog"
)

// TestChange: a node starts with what it has accepted, and a change that is refused leaves its folder as it was.
func TestChange(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "security")
	if err := Create(dir, []Node{{ID: "n1", Hosts: []string{"127.0.0.1"}}}); err != nil {
		t.Fatal(err)
	}
	first, err := Read(filepath.Join(dir, "n1"))
	if err != nil {
		t.Fatal(err)
	}
	var veto error
	w := NewWatcher(first, tls.NoClientCert, hclog.NewNullLogger(), func(*Folder) error { return veto })
	type change = api.SecurityChange
	type modes = api.SecurityModes
	key, settings := NewKey(api.ClusterKey), modes{TLS: "permissive", AccessControl: "permissive"}
	fresh, old := []string{api.KeyID(key.Key)}, []string{api.KeyID(first.ClusterKeys[0])}
	for _, step := range []struct {
		change
		vetoed, fails bool
		keys          int
		modes         modes
	}{
		{change: change{Use: fresh}, fails: true, keys: 1},
		{change: change{Add: []api.NewKey{{Kind: api.ClusterKey, Key: []byte("x")}}}, fails: true, keys: 1},
		{change: change{Add: []api.NewKey{key, key}}, keys: 2},
		{change: change{Remove: old}, fails: true, keys: 2},
		{change: change{Use: fresh}, keys: 2},
		{change: change{Remove: old}, vetoed: true, fails: true, keys: 2},
		{change: change{Remove: old}, keys: 1},
		{change: change{Modes: modes{TLS: "disabled"}}, fails: true, keys: 1},
		{change: change{Modes: modes{TLS: "enforcing"}}, keys: 1, modes: modes{TLS: "enforcing"}},
		{change: change{Modes: settings}, keys: 1}, // the settings count again
	} {
		if veto = nil; step.vetoed {
			veto = errors.New("a secret is sealed with it")
		}
		changeErr := w.Change(step.change, settings)
		stored, err := Read(first.Dir)
		if err != nil || (changeErr != nil) != step.fails || len(stored.ClusterKeys) != step.keys ||
			stored.Modes != step.modes || !reflect.DeepEqual(stored.Keys(), w.Folder().Keys()) {
			t.Fatalf("%s: %v; the folder: %v", step.change, changeErr, err)
		}
	}
}

// FuzzModes: what is accepted is written and read again as the same.
func FuzzModes(f *testing.F) {
	for _, seed := range []string{"", "tls-mode: enforcing\r\n", "access-control: disabled", "tls: enforcing", "[1]"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		modes, err := parseModes(data)
		if err != nil {
			return
		}
		text, _ := modesText(modes, api.SecurityModes{})
		if again, err := parseModes(text); err != nil || again != modes {
			t.Errorf("%q is written as %q: %v", data, text, err)
		}
	})
}
