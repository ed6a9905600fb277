package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/mistake"
	"raftmq/fsm/command"
	"raftmq/fsm/datadir"
)

// ClusterSettings returns the settings that a cluster fixes if this node is its first leader. They have no cluster id.
func (c *Node) ClusterSettings() command.Settings {
	return command.Settings{
		ClusterName:        c.ClusterName,
		BrokerName:         c.BrokerName,
		SegmentSize:        c.MappedFileSizeCommitLog,
		AutoCreateTopic:    c.AutoCreateTopic,
		AutoCreateGroup:    c.AutoCreateGroup,
		DefaultTopicQueues: c.DefaultTopicQueues,
		MessageDelayLevel:  c.MessageDelayLevel,
	}
}

// Home returns the name of the cluster's home group.
func (c *Node) Home() string { return cmp.Or(c.HomeGroup, c.BrokerName) }

// FurtherTo is Home on a node of a further broker group, and "" on one of the home group.
func (c *Node) FurtherTo() string {
	if c.HomeGroup == c.BrokerName {
		return ""
	}
	return c.HomeGroup
}

// DelayLevels returns the delays of MessageDelayLevel.
func (c *Node) DelayLevels() []time.Duration { return c.ClusterSettings().DelayLevels() }

// CheckCluster refuses a configuration that differs from what the cluster has fixed (Same-Bytes).
func (c *Node) CheckCluster(s command.Settings) error {
	var errs []error
	expect := func(same bool, format string, args ...any) {
		if !same {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	expect(s.SegmentSize == c.MappedFileSizeCommitLog,
		"--mapped-file-size-commit-log is %d here and %d in this cluster, where it was fixed at bootstrap: start the "+
			"node with %d", c.MappedFileSizeCommitLog, s.SegmentSize, s.SegmentSize)
	expect(slices.Equal(s.DelayLevels(), c.DelayLevels()),
		"--message-delay-level is %q here and %v in this cluster, where it was fixed at bootstrap", c.MessageDelayLevel,
		s.DelayLevels())
	expect(s.ClusterName == c.ClusterName, "--cluster-name is %s here and %s in this cluster", c.ClusterName,
		s.ClusterName)
	expect(s.BrokerName == c.BrokerName, "--broker-name is %s here and %s in this group", c.BrokerName, s.BrokerName)
	return mistake.Mark(errors.Join(errs...))
}

// Dir returns the data folder.
func (c *Node) Dir() datadir.Dir { return datadir.Dir(c.DataDir) }

// OpenFolder locks the data folder, and refuses one that belongs to another node.
func (c *Node) OpenFolder() (*datadir.Folder, error) {
	f, err := datadir.Open(c.Dir(), datadir.Identity{
		NodeID:      c.NodeID,
		ClusterName: c.ClusterName,
		BrokerName:  c.BrokerName,
		SegmentSize: c.MappedFileSizeCommitLog,
		Standalone:  c.Standalone,
		RaftDir:     c.RaftDir,
	})
	if err != nil {
		return nil, err
	}
	id := f.Identity()
	err = c.checkIdentity(id)
	if err == nil {
		return f, nil
	}
	_ = f.Close()
	hostName, _ := os.Hostname()
	if id.NodeID != c.NodeID && c.NodeID == hostName { // A machine can get its host name late, from DHCP.
		return nil, err
	}
	return nil, mistake.Mark(err)
}

func (c *Node) checkIdentity(id datadir.Identity) error {
	for _, f := range []struct {
		flag, folder string
		configured   *string
	}{
		{"node-id", id.NodeID, &c.NodeID},
		{"cluster-name", id.ClusterName, &c.ClusterName},
		{"broker-name", id.BrokerName, &c.BrokerName},
	} {
		switch f.folder {
		case *f.configured:
		case setting.YAMLNumber(*f.configured):
			*f.configured = f.folder // The first release read 007 in its file as 7.
		default:
			return fmt.Errorf("--data-dir %s belongs to --%s %s, started with %s: name the right folder, or the "+
				"right %s", c.DataDir, f.flag, f.folder, *f.configured, f.flag)
		}
	}
	if home := cmp.Or(id.HomeGroup, id.BrokerName); id.BrokerGroupID != "" && home != c.Home() {
		return fmt.Errorf("--data-dir %s belongs to a cluster whose home group is %s, and a broker group cannot move "+
			"to another cluster: start this node with --home-group %[2]s, or name the right folder", c.DataDir, home)
	}
	if id.ReplacedBy != "" {
		return c.Dir().ReplacedError(id)
	}
	if c.ClusterSizeFile != "" && id.Left == id.Incarnation && id.Left != "" {
		return fmt.Errorf("--data-dir %s belongs to a node that has left its cluster (raftmq node leave): remove the "+
			"node from what starts it, or empty the folder so that it joins as a new member", c.DataDir)
	}
	if id.SegmentSize != c.MappedFileSizeCommitLog {
		return fmt.Errorf("--mapped-file-size-commit-log is %d, --data-dir %s was made with %d: the size is fixed at "+
			"bootstrap because it decides physical offsets", c.MappedFileSizeCommitLog, c.DataDir, id.SegmentSize)
	}
	return nil
}
