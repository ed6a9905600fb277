package metadata

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"raftmq/fsm/command"
)

// Versions of the JSON form: 2 has delay and transaction progress, 3 a feature level, segments'
// checksums and queue locks, 4 users. A newer one is refused with a clear error. Tables are written in the
// oldest version that can hold them, so that a cluster of feature level 1 has none that a raftmq of
// that level could not read.
const (
	oldestVersion   = 1
	progressVersion = 2
	levelVersion    = 3
	usersVersion    = 4
	snapshotVersion = 4
)

// snapshot is the exported form: sorted, so that equal tables give equal bytes (replica checksum).
type snapshot struct {
	Version      int                          `json:"version"`
	Settings     *command.Settings            `json:"settings,omitempty"`
	NextNumber   int64                        `json:"nextNumber"`
	Nodes        []Node                       `json:"nodes"`
	Topics       []command.TopicConfig        `json:"topics"`
	TopicVersion DataVersion                  `json:"topicVersion"`
	Groups       []command.GroupConfig        `json:"groups"`
	GroupVersion DataVersion                  `json:"groupVersion"`
	Offsets      []command.ConsumerOffset     `json:"offsets"`
	Floors       []floor                      `json:"floors,omitempty"`
	Idle         map[string]idleTopic         `json:"idle,omitempty"`
	KV           map[string]map[string]string `json:"kv,omitempty"` // encoding/json sorts keys
	Delay        []delayLevel                 `json:"delay,omitempty"`
	Transactions *transactions                `json:"transactions,omitempty"`
	Level        command.Level                `json:"level,omitempty"` // absent: command.Oldest
	Segments     []command.SegmentSum         `json:"segments,omitempty"`
	Locks        []command.QueueLock          `json:"locks,omitempty"`
	AllLocks     bool                         `json:"allLocks,omitempty"`
	Users        []command.Account            `json:"users,omitempty"`
	UsersVersion *DataVersion                 `json:"usersVersion,omitempty"`
}

type floor struct {
	Topic   string `json:"topic"`
	QueueID int32  `json:"queueId"`
	Offset  int64  `json:"offset"`
}

// Export returns the state as bytes; equal states give equal bytes on every node. They are the JSON object of the
// tables, followed by the section of each part that is not empty:
//
//	u8 0 | u8 number of the part | u32 length | bytes
//
// JSON has no byte 0. Parts are empty below feature level 5, so that an older raftmq reads what is written there.
func (t *Tables) Export() ([]byte, error) { return t.Capture()() }

const sectionHead = 6

// SplitExport returns the JSON object of an export, and the sections that follow it.
func SplitExport(b []byte) (tables, sections []byte) {
	if i := bytes.IndexByte(b, 0); i >= 0 {
		return b[:i], b[i:]
	}
	return b, nil
}

// Capture copies the state quickly and returns a function that encodes the copy later. Only on the goroutine that
// applies commands, or while none is applied, is the copy of all parts that of one moment.
func (t *Tables) Capture() func() ([]byte, error) {
	var tables []func(*snapshot)
	for _, p := range t.tables {
		tables = append(tables, p.capture())
	}
	sections := map[byte]func([]byte) []byte{}
	for number, p := range t.parts {
		sections[number] = p.Capture()
	}
	return func() ([]byte, error) {
		s := snapshot{KV: map[string]map[string]string{}}
		for _, fill := range tables {
			fill(&s)
		}
		s.setVersion()
		b, err := json.Marshal(&s)
		if err != nil {
			return nil, fmt.Errorf("metadata: export: %w", err)
		}
		for _, number := range slices.Sorted(maps.Keys(sections)) {
			start := len(b)
			b = sections[number](append(b, 0, number, 0, 0, 0, 0))
			n := len(b) - start - sectionHead
			binary.BigEndian.PutUint32(b[start+2:], uint32(n))
			if n == 0 {
				b = b[:start]
			}
		}
		return b, nil
	}
}

// setVersion chooses the oldest version that holds the snapshot.
func (s *snapshot) setVersion() {
	if s.Level <= command.Oldest {
		s.Level, s.Segments, s.Locks, s.AllLocks = 0, nil, nil, false
	}
	switch {
	case s.UsersVersion != nil:
		s.Version = usersVersion
	case s.Level != 0:
		s.Version = levelVersion
	case s.Delay != nil || s.Transactions != nil:
		s.Version = progressVersion
	default:
		s.Version = oldestVersion
	}
}

// Import replaces the state by an exported one. On error it stays as it was.
func (t *Tables) Import(b []byte) error {
	tables, rest := SplitExport(b)
	var s snapshot
	if err := json.Unmarshal(tables, &s); err != nil {
		return fmt.Errorf("metadata: import %d bytes: %w", len(b), err)
	}
	if err := s.check(); err != nil {
		return err
	}
	installs, err := t.restoreSections(rest)
	if err != nil {
		return err
	}
	for _, p := range t.tables {
		p.restore(&s)
	}
	for _, install := range installs {
		install()
	}
	t.listingVersion.Add(1)
	return nil
}

func (s *snapshot) check() error {
	if s.Version < oldestVersion || s.Version > snapshotVersion {
		return fmt.Errorf("metadata: import: snapshot version %d, this raftmq reads %d to %d: %w", s.Version,
			oldestVersion, snapshotVersion, command.ErrUnknown)
	}
	if s.Level > command.Newest {
		return fmt.Errorf("metadata: import: %w", command.TooNew(s.Level))
	}
	if s.Transactions != nil {
		if err := s.Transactions.check(); err != nil {
			return err
		}
	}
	if s.Settings != nil {
		return checkSettings(*s.Settings)
	}
	return nil
}

func (t *Tables) restoreSections(b []byte) (installs []func(), err error) {
	sections := map[byte][]byte{}
	for len(b) > 0 {
		if len(b) < sectionHead || b[0] != 0 || sections[b[1]] != nil ||
			int64(binary.BigEndian.Uint32(b[2:])) > int64(len(b)-sectionHead) {
			return nil, fmt.Errorf("metadata: import: the last %d bytes are not a section", len(b))
		}
		if t.parts[b[1]] == nil {
			return nil, fmt.Errorf("metadata: import: section %d needs a newer raftmq: %w", b[1], command.ErrUnknown)
		}
		end := sectionHead + int(binary.BigEndian.Uint32(b[2:]))
		sections[b[1]], b = b[sectionHead:end], b[end:]
	}
	for number, p := range t.parts {
		install, err := p.Restore(sections[number])
		if err != nil {
			return nil, fmt.Errorf("metadata: import: section %d: %w", number, err)
		}
		installs = append(installs, install)
	}
	return installs, nil
}

func (t *catalog) capture() func(*snapshot) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	nodes, topics, groups, floors := maps.Clone(t.nodes), maps.Clone(t.topics), maps.Clone(t.groups),
		cloneNested(t.floors)
	settings, hasSettings, nextNumber, level := t.settings, t.hasSettings, t.nextNumber, t.Level()
	topicVersion, groupVersion, idle := t.topicVersion, t.groupVersion, maps.Clone(t.idle)
	return func(s *snapshot) {
		s.Nodes, s.Topics, s.Groups = sortedValues(nodes), sortedValues(topics), sortedValues(groups)
		s.NextNumber, s.Level, s.TopicVersion, s.GroupVersion = nextNumber, level, topicVersion, groupVersion
		s.Idle = idle
		if hasSettings {
			s.Settings = &settings
		}
		for _, topic := range slices.Sorted(maps.Keys(floors)) {
			for _, q := range slices.Sorted(maps.Keys(floors[topic])) {
				s.Floors = append(s.Floors, floor{topic, q, floors[topic][q]})
			}
		}
	}
}

func (t *catalog) restore(s *snapshot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.settings, t.hasSettings = *cmp.Or(s.Settings, &command.Settings{}), s.Settings != nil
	t.nodes, t.nextNumber = byName(s.Nodes, func(n Node) string { return n.ID }), max(s.NextNumber, 1)
	t.topics = byName(s.Topics, func(c command.TopicConfig) string { return c.TopicName })
	t.groups = byName(s.Groups, func(c command.GroupConfig) string { return c.GroupName })
	t.topicVersion, t.groupVersion = s.TopicVersion, s.GroupVersion
	t.floors, t.idle = map[string]map[int32]int64{}, map[string]idleTopic{}
	maps.Copy(t.idle, s.Idle)
	for _, f := range s.Floors {
		if t.floors[f.Topic] == nil {
			t.floors[f.Topic] = map[int32]int64{}
		}
		t.floors[f.Topic][f.QueueID] = f.Offset
	}
	t.level.Store(int64(max(s.Level, command.Oldest)))
}

func byName[V any](list []V, name func(V) string) map[string]V {
	out := make(map[string]V, len(list))
	for _, v := range list {
		out[name(v)] = v
	}
	return out
}

func cloneNested[K, L comparable, V any](m map[K]map[L]V) map[K]map[L]V {
	out := make(map[K]map[L]V, len(m))
	for k, v := range m {
		out[k] = maps.Clone(v)
	}
	return out
}
