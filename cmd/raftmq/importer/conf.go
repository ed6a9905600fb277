package importer

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/quantity"
	"raftmq/commitlog/record"
)

// brokerConf is what the import needs of the broker's configuration file. The zero value stands for no file.
type brokerConf struct {
	path string

	clusterName, brokerName string
	delayLevels             string
	segmentSize             int64
	// root is the store's folder on the broker's machine, and the others are folders there too.
	root, commitLog, readOnlyCommitLog, dledgerDir string

	dledger, rocksDB, rocksDBQueues bool
	autoCreateTopic                 bool
	autoCreateGroup                 bool
	defaultTopicQueues              int64
	slave, pop, accessControl       bool
	storePlugIn                     string
}

func readConf(path string) (brokerConf, error) {
	if path == "" {
		return brokerConf{}, nil
	}
	file, err := setting.ReadBrokerConf(path)
	if err != nil {
		return brokerConf{}, err
	}
	c := brokerConf{path: path, autoCreateTopic: true, autoCreateGroup: true, defaultTopicQueues: 8}
	var acl, authentication, configV2 bool
	err = errors.Join(
		file.Read("brokerClusterName", text(&c.clusterName)),
		file.Read("brokerName", text(&c.brokerName)),
		file.Read("messageDelayLevel", into(&c.delayLevels, delayLevels)),
		file.Read("mappedFileSizeCommitLog", into(&c.segmentSize, quantity.ParseSize)),
		file.Read("storePathRootDir", text(&c.root)),
		file.Read("storePathCommitLog", text(&c.commitLog)),
		file.Read("readOnlyCommitLogStorePaths", text(&c.readOnlyCommitLog)),
		file.Read("storePathDLedgerCommitLog", text(&c.dledgerDir)),
		file.Read("enableDLegerCommitLog", into(&c.dledger, quantity.ParseBool)),
		file.Read("storeType", equals(&c.rocksDBQueues, "defaultRocksDB")),
		file.Read("configManagerVersion", equals(&configV2, "v2")),
		file.Read("autoCreateTopicEnable", into(&c.autoCreateTopic, quantity.ParseBool)),
		file.Read("autoCreateSubscriptionGroup", into(&c.autoCreateGroup, quantity.ParseBool)),
		file.Read("defaultTopicQueueNums", into(&c.defaultTopicQueues, quantity.ParseNumber)),
		file.Read("brokerRole", equals(&c.slave, "SLAVE")),
		file.Read("defaultMessageRequestMode", equals(&c.pop, "POP")),
		file.Read("aclEnable", into(&acl, quantity.ParseBool)),
		file.Read("authenticationEnabled", into(&authentication, quantity.ParseBool)),
		file.Read("messageStorePlugIn", text(&c.storePlugIn)))
	c.accessControl, c.rocksDB = acl || authentication, c.rocksDBQueues || configV2
	return c, err
}

func into[T any](value *T, parse func(string) (T, error)) func(string) error {
	return func(s string) (err error) {
		*value, err = parse(s)
		return err
	}
}

func text(value *string) func(string) error {
	return into(value, func(s string) (string, error) { return s, nil })
}

func equals(value *bool, word string) func(string) error {
	return into(value, func(s string) (bool, error) { return strings.EqualFold(s, word), nil })
}

// delayLevels checks a messageDelayLevel and writes it with single blanks.
func delayLevels(s string) (string, error) {
	s = strings.Join(quantity.SplitList(s), " ")
	_, err := record.ParseDelayLevels(s)
	return s, err
}

// locate finds a folder of the broker's file on this machine. The store may be a copy: what was below the broker's
// root is below the copy.
func (c *brokerConf) locate(dir, store string) string {
	// Without storePathRootDir the root is "store" in the home folder of a user who is not known here.
	before, _, _ := strings.Cut(dir+"/", "/store/")
	rel, err := filepath.Rel(cmp.Or(c.root, before+"/store"), dir)
	if err != nil || !filepath.IsLocal(rel) {
		return dir
	}
	if _, err := os.Stat(filepath.Join(store, rel)); err != nil && c.root == "" {
		return dir
	}
	return filepath.Join(store, rel)
}

// commitLogDirs are the folders of the segments, none if the file names none.
func (c *brokerConf) commitLogDirs(store string) (dirs []string) {
	for dir := range strings.SplitSeq(c.commitLog+","+c.readOnlyCommitLog, ",") {
		if dir = strings.TrimSpace(dir); dir != "" {
			dirs = append(dirs, c.locate(dir, store))
		}
	}
	return dirs
}

// check names what the file says about things that are not in the store.
func (c *brokerConf) check(r *report) {
	if c.path == "" {
		r.say("broker-conf", "The broker's configuration was not read (--broker-conf). RocketMQ's defaults are "+
			"assumed for what the store does not show. Delay levels and the automatic creation of topics and groups "+
			"cannot be changed after the import.")
	}
	if c.slave {
		r.say("slave", c.path+" is a slave's file. The master's store may have later messages and offsets.")
	}
	if c.accessControl {
		r.say("access-control",
			"The broker has access control. Its users are not in the store: see docs/operations/acl-import.md.")
	}
	if c.storePlugIn != "" {
		r.say("store-plug-in", "Messages that only the plug-in "+c.storePlugIn+" holds are not imported.")
	}
}
