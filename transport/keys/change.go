package keys

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"raftmq/transport/api"

	"go.yaml.in/yaml/v3"
)

// formerKeysFile keeps the cluster keys that were removed, beside ca-key.pem: they open the users of earlier backups.
const formerKeysFile = "former-cluster.key"

var keyKinds = []struct {
	kind, file string
	sizes      []int
}{{api.GossipKey, gossipFile, []int{16, 24, 32}}, {api.ClusterKey, clusterFile, []int{clusterKeySize}}}

// NewKey makes a key of a kind.
func NewKey(kind string) api.NewKey {
	key := make([]byte, clusterKeySize)
	rand.Read(key) // never fails
	return api.NewKey{Kind: kind, Key: key}
}

// Keys lists the folder's keys.
func (f *Folder) Keys() (list []api.KeyState) {
	for k, keys := range [][][]byte{f.GossipKeys, f.ClusterKeys} {
		for i, key := range keys {
			list = append(list, api.KeyState{Kind: keyKinds[k].kind, ID: api.KeyID(key), InUse: i == 0})
		}
	}
	return list
}

func keyText(keys ...[]byte) (text []byte) {
	for _, key := range keys {
		text = append(base64.StdEncoding.AppendEncode(text, key), '\n')
	}
	return text
}

// changeKeys changes the key files among files, and returns the cluster keys that it has removed.
func changeKeys(files map[string][]byte, c api.SecurityChange) (removed [][]byte, err error) {
	missing := slices.Clone(c.Use)
	for _, k := range keyKinds {
		before, err := parseKeys(files[k.file], k.sizes...)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", k.file, err)
		}
		keys := slices.Clone(before)
		index := func(id string) int {
			return slices.IndexFunc(keys, func(key []byte) bool { return api.KeyID(key) == id })
		}
		for _, add := range c.Add {
			if add.Kind == k.kind && index(api.KeyID(add.Key)) < 0 {
				keys = append(keys, add.Key)
			}
		}
		for _, id := range c.Use {
			if i := index(id); i >= 0 {
				keys[0], keys[i] = keys[i], keys[0]
				missing = slices.DeleteFunc(missing, func(other string) bool { return other == id })
			}
		}
		for _, id := range c.Remove {
			switch i := index(id); {
			case i == 0:
				return nil, fmt.Errorf("key %s is in use: use another one first", id)
			case i > 0 && k.kind == api.ClusterKey:
				removed = append(removed, keys[i])
				fallthrough
			case i > 0:
				keys = slices.Delete(keys, i, i+1)
			}
		}
		if !slices.EqualFunc(keys, before, bytes.Equal) {
			files[k.file] = keyText(keys...)
		}
	}
	if len(missing) > 0 {
		return nil, fmt.Errorf("it has no key %s", missing[0])
	}
	return removed, nil
}

// writeChanged replaces the files that differ from before. They keep their modes.
func writeChanged(dir string, before, after map[string][]byte) error {
	for name, data := range after {
		if bytes.Equal(data, before[name]) {
			continue
		}
		path, mode := filepath.Join(dir, name), os.FileMode(0o600)
		if st, err := os.Stat(path); err == nil {
			mode = st.Mode().Perm()
		}
		if err := replaceFile(path, data, mode); err != nil {
			return err
		}
	}
	return nil
}

// ChangeKeys makes a change of keys in a folder that Create has made, and in the nodes' folders in it.
func ChangeKeys(dir string, c api.SecurityChange) error {
	before := map[string][]byte{}
	for _, name := range []string{gossipFile, clusterFile, formerKeysFile} {
		data, err := readFile(filepath.Join(dir, name), false)
		if err != nil && (name != formerKeysFile || !errors.Is(err, fs.ErrNotExist)) {
			return err
		}
		before[name] = data
	}
	after := maps.Clone(before)
	removed, err := changeKeys(after, c)
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	former := map[string][]byte{formerKeysFile: slices.Concat(before[formerKeysFile], keyText(removed...))}
	if err := writeChanged(dir, before, former); err != nil {
		return err
	}
	delete(after, formerKeysFile)
	nodes, err := Nodes(dir)
	for _, id := range nodes {
		err = errors.Join(err, writeChanged(filepath.Join(dir, id), nil, after))
	}
	return errors.Join(err, writeChanged(dir, before, after))
}

// KeysIn lists the keys of a folder that Create has made.
func KeysIn(dir string) ([]api.KeyState, error) {
	var f Folder
	for k, into := range []*[][]byte{&f.GossipKeys, &f.ClusterKeys} {
		data, err := readFile(filepath.Join(dir, keyKinds[k].file), false)
		if err == nil {
			*into, err = parseKeys(data, keyKinds[k].sizes...)
		}
		if err != nil {
			return nil, fmt.Errorf(`%s is not a folder of "raftmq security init": %w`, dir, err)
		}
	}
	return f.Keys(), nil
}

// Over returns modes with those that are set in top in their place.
func Over(modes, top api.SecurityModes) api.SecurityModes {
	return api.SecurityModes{
		PeerTLS:       cmp.Or(top.PeerTLS, modes.PeerTLS),
		TLS:           cmp.Or(top.TLS, modes.TLS),
		AccessControl: cmp.Or(top.AccessControl, modes.AccessControl),
	}
}

// CheckModes returns why a node with a security folder cannot have modes.
func CheckModes(m api.SecurityModes) error {
	both := []string{"", "permissive", "enforcing"}
	switch {
	case !slices.Contains(both, m.PeerTLS):
		return fmt.Errorf("peer-tls-mode %q: allowed: permissive, enforcing", m.PeerTLS)
	case !slices.Contains(both, m.TLS):
		return fmt.Errorf("tls-mode %q: allowed: permissive, enforcing", m.TLS)
	case !slices.Contains(both, m.AccessControl) && m.AccessControl != "disabled":
		return fmt.Errorf("access-control %q: allowed: disabled, permissive, enforcing", m.AccessControl)
	}
	return nil
}

func parseModes(data []byte) (m api.SecurityModes, err error) {
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	decoder.KnownFields(true)
	if err := decoder.Decode(&m); err != nil && !errors.Is(err, io.EOF) {
		return m, fmt.Errorf("%w; allowed: peer-tls-mode, tls-mode, access-control", err)
	}
	return m, CheckModes(m)
}

// modesText is the file for modes. It leaves out those that the settings have, which then count again.
func modesText(modes, settings api.SecurityModes) ([]byte, error) {
	differing := func(mode, setting string) string {
		if mode == setting {
			return ""
		}
		return mode
	}
	text, err := yaml.Marshal(api.SecurityModes{
		PeerTLS:       differing(modes.PeerTLS, settings.PeerTLS),
		TLS:           differing(modes.TLS, settings.TLS),
		AccessControl: differing(modes.AccessControl, settings.AccessControl),
	})
	const head = "# Set by \"raftmq security mode\". These count in place of the node's settings.\n"
	return append([]byte(head), text...), err
}

// Change changes the folder's keys or modes and uses them at once. settings are the modes without the folder's.
func (w *Watcher) Change(c api.SecurityChange, settings api.SecurityModes) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	now, err := Read(w.dir)
	if err != nil {
		return err
	}
	files := maps.Clone(now.files)
	if _, err := changeKeys(files, c); err != nil {
		return err
	}
	if c.Modes != (api.SecurityModes{}) {
		if files[modesFile], err = modesText(Over(now.Modes, c.Modes), settings); err != nil {
			return err
		}
	}
	next, err := parse(files, time.Now())
	if err != nil {
		return err
	}
	next.Dir = w.dir
	if err := w.changed(next); err != nil { // first: a node must not start with what it refuses now
		return err
	}
	if err := writeChanged(w.dir, now.files, files); err != nil {
		return errors.Join(fmt.Errorf("the node cannot write to its security folder: %w", err), w.changed(now))
	}
	return nil
}
