package membership

import (
	"encoding/binary"
	"fmt"
	"unicode/utf8"
)

// Tags travel as a memberlist node's meta data, at most 512 bytes:
//
//	u8 version 1 | field*
//	field: u8 id | uvarint length | value
//
// Values are UTF-8 text, or a uvarint for numbers. Empty fields are left out, unknown ones skipped,
// so that a later version may add some. The node id is memberlist's name and not repeated. A change
// that old nodes would misread needs a new version number.
const (
	tagsVersion = 1
	maxTags     = 512 // memberlist.MetaMaxSize

	tagCluster         = 1
	tagClusterID       = 2
	tagGroup           = 3
	tagClient          = 4
	tagRaft            = 5
	tagHTTP            = 6
	tagVersion         = 7
	tagExpect          = 8
	tagFlags           = 9
	tagTerm            = 10
	tagIncarnation     = 11
	tagLevel           = 12
	tagClusterLevel    = 13
	tagStandby         = 14
	tagExternal        = 15
	tagExternalStandby = 16
	tagHomeGroup       = 17
	tagHomeID          = 18
	tagProof           = 32 // the last field: see proof.go
)

// Bits of tagFlags.
const (
	flagHasData = 1
	flagLeaving = 2 // the node is leaving: when it disappears it has left, not failed
	flagFull    = 4
	flagFetches = 8
	flagDrains  = 16
	flagKeys    = 32  // Tags.Decrypts
	flagNoVote  = 64  // Tags.NeverVotes
	flagSighted = 128 // Tags.HasSightedData
)

// textTag is a field whose value is text.
type textTag struct {
	id uint8
	v  *string
}

// texts lists those fields in the order in which they are written.
func (t *Tags) texts() []textTag {
	return []textTag{
		{tagCluster, &t.ClusterName}, {tagClusterID, &t.ClusterID}, {tagGroup, &t.BrokerGroup},
		{tagClient, &t.ClientAddr},
		{tagRaft, &t.RaftAddr}, {tagHTTP, &t.HTTPAddr}, {tagVersion, &t.Version}, {tagIncarnation, &t.Incarnation},
		{tagStandby, &t.StandbyAddr}, {tagExternal, &t.ExternalAddr}, {tagExternalStandby, &t.ExternalStandbyAddr},
		{tagHomeGroup, &t.HomeGroup}, {tagHomeID, &t.HomeID},
	}
}

func encodeTags(t Tags, leaving bool) ([]byte, error) {
	b := append(make([]byte, 0, maxTags), tagsVersion)
	for _, f := range t.texts() {
		if *f.v == "" {
			continue
		}
		if !utf8.ValidString(*f.v) {
			return nil, fmt.Errorf("membership: tag %q is not valid text", *f.v)
		}
		b = append(b, f.id)
		b = binary.AppendUvarint(b, uint64(len(*f.v)))
		b = append(b, *f.v...)
	}
	if t.BootstrapExpect < 0 {
		return nil, fmt.Errorf("membership: bootstrap-expect is %d", t.BootstrapExpect)
	}
	if t.Level < 0 || t.ClusterLevel < 0 {
		return nil, fmt.Errorf("membership: feature levels are %d and %d", t.Level, t.ClusterLevel)
	}
	var flags uint64
	if t.HasData {
		flags |= flagHasData
	}
	if leaving {
		flags |= flagLeaving
	}
	if t.DiskFull {
		flags |= flagFull
	}
	if t.FetchesLog {
		flags |= flagFetches
	}
	if t.Draining {
		flags |= flagDrains
	}
	if t.Decrypts {
		flags |= flagKeys
	}
	if t.NeverVotes {
		flags |= flagNoVote
	}
	if t.HasSightedData && !t.HasData {
		flags |= flagSighted | flagHasData // Nodes before 0.6 know only the second flag, and then do not bootstrap.
	}
	b = appendNumber(b, tagExpect, uint64(t.BootstrapExpect))
	b = appendNumber(b, tagFlags, flags)
	b = appendNumber(b, tagTerm, t.LeaderTerm)
	b = appendNumber(b, tagLevel, uint64(t.Level))
	b = appendNumber(b, tagClusterLevel, uint64(t.ClusterLevel))
	if len(b) > maxTags {
		return nil, fmt.Errorf("membership: tags take %d bytes, %d are allowed: shorten names or addresses", len(b),
			maxTags)
	}
	return b, nil
}

func appendNumber(b []byte, id uint8, n uint64) []byte {
	if n == 0 {
		return b
	}
	var v [binary.MaxVarintLen64]byte
	l := binary.PutUvarint(v[:], n)
	b = append(b, id, byte(l))
	return append(b, v[:l]...)
}

// decodeTags reads tags of the node named nodeID. The result does not share b.
func decodeTags(nodeID string, b []byte) (t Tags, leaving bool, err error) {
	t.NodeID = nodeID
	if len(b) == 0 {
		return Tags{}, false, fmt.Errorf("%w: none", ErrBadTags)
	}
	if b[0] != tagsVersion {
		return Tags{}, false, fmt.Errorf("%w: version %d, this raftmq reads %d", ErrBadTags, b[0], tagsVersion)
	}
	total, rest := len(b), b[1:]
	for len(rest) > 0 {
		id := rest[0]
		n, l := binary.Uvarint(rest[1:])
		if l <= 0 || n > uint64(len(rest)-1-l) {
			return Tags{}, false, fmt.Errorf("%w: field %d at %d runs past the end at %d", ErrBadTags, id,
				total-len(rest), total)
		}
		v := rest[1+l : 1+l+int(n)]
		rest = rest[1+l+int(n):]
		for _, f := range t.texts() {
			if f.id == id {
				*f.v = string(v)
			}
		}
		switch id {
		case tagExpect, tagFlags, tagTerm, tagLevel, tagClusterLevel:
			num, l := binary.Uvarint(v)
			if l <= 0 || l != len(v) {
				return Tags{}, false, fmt.Errorf("%w: field %d is not a number", ErrBadTags, id)
			}
			switch id {
			case tagExpect:
				if num > 1<<20 {
					return Tags{}, false, fmt.Errorf("%w: bootstrap-expect %d", ErrBadTags, num)
				}
				t.BootstrapExpect = int(num)
			case tagFlags:
				t.HasData = num&(flagHasData|flagSighted) == flagHasData
				leaving = num&flagLeaving != 0
				t.DiskFull = num&flagFull != 0
				t.FetchesLog = num&flagFetches != 0
				t.Draining = num&flagDrains != 0
				t.Decrypts = num&flagKeys != 0
				t.NeverVotes = num&flagNoVote != 0
				t.HasSightedData = num&flagSighted != 0
			case tagTerm:
				t.LeaderTerm = num
			case tagLevel, tagClusterLevel:
				if num > 1<<20 {
					return Tags{}, false, fmt.Errorf("%w: feature level %d", ErrBadTags, num)
				}
				if id == tagLevel {
					t.Level = int(num)
				} else {
					t.ClusterLevel = int(num)
				}
			}
		}
	}
	return t, leaving, nil
}
