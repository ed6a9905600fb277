package metadata

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"sync/atomic"

	"raftmq/fsm/command"
)

// The section of the tier has many rows, so they are binary:
//
//	u32 length of the JSON | tierHead as JSON | a tierRow for each segment, big-endian
const tierSection = 18

var errTierSection = errors.New("metadata: the section of tiered storage is malformed")

type tierHead struct {
	Tier
	Generations []string `json:"generations,omitempty"`
}

type tierRow struct {
	From, NewestMillis, ObjectBytes int64
	IndexLength, IndexSum           uint32
	Generation                      uint16 // an index into tierHead.Generations
}

type tierPart struct{ current atomic.Pointer[Tier] }

func (p *tierPart) Commands() command.Handlers { return nil } // An offload concerns the log too.

func (p *tierPart) Capture() func([]byte) []byte {
	tier := p.current.Load()
	return func(dst []byte) []byte {
		if tier == nil {
			return dst
		}
		head, rows := tierHead{Tier: *tier}, make([]tierRow, len(tier.Segments))
		for i, s := range tier.Segments {
			if !slices.Contains(head.Generations, s.Generation) {
				head.Generations = append(head.Generations, s.Generation)
			}
			generation := uint16(slices.Index(head.Generations, s.Generation))
			rows[i] = tierRow{s.From, s.NewestMillis, s.ObjectBytes, s.IndexLength, s.IndexSum, generation}
		}
		text, _ := json.Marshal(head) // It has only names and integers, and its keys are sorted.
		dst = append(binary.BigEndian.AppendUint32(dst, uint32(len(text))), text...)
		dst, _ = binary.Append(dst, binary.BigEndian, rows) // A row has a fixed size.
		return dst
	}
}

func (p *tierPart) Restore(section []byte) (func(), error) {
	if len(section) == 0 {
		return func() { p.current.Store(nil) }, nil
	}
	tier, err := decodeTier(section)
	return func() { p.current.Store(tier) }, err
}

func decodeTier(section []byte) (*Tier, error) {
	if len(section) < 4 || int64(binary.BigEndian.Uint32(section)) > int64(len(section)-4) {
		return nil, errTierSection
	}
	var head tierHead
	end := 4 + int(binary.BigEndian.Uint32(section))
	if err := json.Unmarshal(section[4:end], &head); err != nil {
		return nil, errTierSection
	}
	rows := make([]tierRow, (len(section)-end)/binary.Size(tierRow{}))
	if n, err := binary.Decode(section[end:], binary.BigEndian, rows); err != nil || end+n != len(section) {
		return nil, errTierSection
	}
	head.Segments = make([]command.TieredSegment, len(rows))
	for i, row := range rows {
		if int(row.Generation) >= len(head.Generations) || i > 0 && row.From <= rows[i-1].From {
			return nil, errTierSection
		}
		head.Segments[i] = command.TieredSegment{
			From:         row.From,
			NewestMillis: row.NewestMillis,
			Generation:   head.Generations[row.Generation],
			IndexLength:  row.IndexLength,
			IndexSum:     row.IndexSum,
			ObjectBytes:  row.ObjectBytes,
		}
	}
	for _, topic := range head.Topics {
		for _, q := range topic.Queues {
			if !q.Holes.Valid() {
				return nil, errTierSection
			}
		}
	}
	return &head.Tier, nil
}
