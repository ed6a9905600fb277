package app

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/mistake"
	"raftmq/commitlog/record"
	"raftmq/fsm/datadir"
)

// Values of LogFormat.
const (
	logText = "text"
	logJSON = "json"
)

// newLoader reads a node's configuration from flags, environment and file.
func newLoader() *setting.Loader[config.Node] {
	return &setting.Loader[config.Node]{
		Table:     table,
		Prefix:    cli.EnvPrefix,
		FileFlag:  "config",
		Unneeded:  unneeded,
		Essential: essential,
		Complete:  complete,
	}
}

// complete fills in what is derived from other values.
func complete(c *config.Node, typed func(name string) bool) error {
	dir, err := filepath.Abs(c.DataDir)
	if err != nil {
		return setting.FlagError("data-dir", c.DataDir, err.Error())
	}
	c.DataDir = dir
	c.BackupKeepGiven = typed("backup-keep")
	if c.RaftDir, err = absRaftDir(c.RaftDir); err != nil {
		return err
	}
	c.CompleteStandalone(typed)
	if most := maxBodyInSegment(c.MappedFileSizeCommitLog); !typed("max-message-size") {
		c.MaxMessageSize = min(c.MaxMessageSize, most)
	}
	c.Settings = table
	completeSecurity(c)
	return c.CompleteAddresses()
}

// absRaftDir returns the absolute path of --raft-dir, if that is given.
func absRaftDir(dir string) (string, error) {
	if dir == "" {
		return "", nil
	}
	abs, err := filepath.Abs(dir)
	if err != nil {
		return "", setting.FlagError("raft-dir", dir, err.Error())
	}
	return abs, nil
}

// isWithin reports whether path is the folder dir or lies below it. Both are absolute.
func isWithin(dir, path string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

// Cluster and broker names are topic names too, and get suffixes such as _REPLY_TOPIC.
var namePattern = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,64}$`)

func clusterName(text string) (string, error) {
	if slices.Contains(record.ReservedTopics, text) {
		return "", errors.New("is the name of a system topic")
	}
	if !namePattern.MatchString(text) {
		return "", setting.ErrNotAllowed
	}
	return text, nil
}

func folder(text string) (string, error) {
	if text == "" {
		return "", setting.ErrNotAllowed
	}
	st, err := os.Stat(text)
	if text[0] == '~' && err != nil { // a folder of this name may be in use
		return "", errors.New("begins with ~, which only a shell replaces: write the whole path")
	}
	if err == nil && !st.IsDir() {
		return "", errors.New("is a file")
	}
	return text, nil
}

func defaultNodeID() string {
	name, err := os.Hostname()
	if err != nil {
		return "node1"
	}
	if _, err := setting.NodeID(name); err != nil {
		return "node1"
	}
	return name
}

// checkOrigin refuses a server that could never serve: no data yet, no node to join, and no new cluster to form. It
// also refuses to begin empty inside a node's folder, as a service would whose file has lost the line data-dir.
func checkOrigin(l *setting.Loader[config.Node], c *config.Node) error {
	var defaults config.Node
	l.Table.Defaults(&defaults)
	if parent, name := filepath.Split(c.DataDir); name == defaults.DataDir &&
		datadir.Dir(parent).BelongsToNode() && !c.Dir().BelongsToNode() {
		reason := fmt.Sprintf("holds no data, but the folder above it is a node's data folder: "+
			"set data-dir to %s, or to a folder outside of it", filepath.Clean(parent))
		return mistake.Mark(l.Refuse("data-dir", c, reason))
	}
	if c.BootstrapExpect > 0 || len(c.Join) > 0 {
		return nil
	}
	entries, err := os.ReadDir(c.DataDir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return l.Refuse("data-dir", c, err.Error())
	}
	if len(entries) > 0 {
		return nil
	}
	// This is not marked as a mistake, because a disk that is not mounted looks the same.
	return fmt.Errorf(`%s holds no data, and there is no node to join. Choose how this node starts:
  raftmq server --bootstrap-expect 1                     # as a new cluster of one node
  raftmq server --bootstrap-expect 3 --join HOST:9878    # as a node of a new cluster of three
  raftmq server --join HOST:9878                         # as a further node of a cluster
  raftmq server --data-dir FOLDER                        # with the data that it has in another folder`, c.DataDir)
}
