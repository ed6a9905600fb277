package recent

import (
	"fmt"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// The payload of command.KindLiteAppend is that of command.KindAppend, followed by a hint for each record that has room
// for a link. A hint has four unsigned varints: Indexed, Stream, Next and Position.

// Hint is the tail of a name according to the leader's index, which had read the log up to Indexed.
type Hint struct {
	Indexed int64
	Tail
}

// AppendHints turns the command.KindAppend from start on into a command.KindLiteAppend.
func AppendHints(dst []byte, start int, hint func(name []byte) Hint) []byte {
	records, n := command.AppendedRecords(dst, start)
	for len(records) > 0 {
		v := record.View(records)
		if name, linked := record.LinkedLiteTopic(v); linked {
			h := hint(name)
			dst = record.AppendNumbers(dst, h.Indexed, h.Stream, h.Next, h.Position)
		}
		records = records[v.Size():]
	}
	dst[start] = byte(command.KindLiteAppend)
	return command.EndAppend(dst, start, n)
}

// linking is a record that gets a link. It begins so many bytes into its command's records.
type linking struct {
	at   int
	name []byte
	hint Hint
}

func decodeAppend(c command.Command, list []linking) (records []byte, n int, _ []linking, err error) {
	records, n, err = c.Records()
	if err != nil {
		return nil, 0, nil, err
	}
	end := 0
	for range n {
		size, err := record.Check(records[end:], false)
		if err != nil {
			return nil, 0, nil, fmt.Errorf("%w: a lite message: %w", command.ErrMalformed, err)
		}
		if name, linked := record.LinkedLiteTopic(records[end:]); linked {
			list = append(list, linking{at: end, name: name})
		}
		end += size
	}
	in := record.NewFields(records[end:])
	for i := range list {
		list[i].hint = Hint{in.Number(), Tail{in.Number(), in.Number(), in.Number()}}
	}
	if !in.Whole() {
		return nil, 0, nil, fmt.Errorf("%w: the hints of %d lite messages", command.ErrMalformed, len(list))
	}
	return records[:end], n, list, nil
}

// keptScratch is the largest buffer that is kept for the next command.
const keptScratch = 64 << 10

func (s *State) append(c command.Command, log command.Log) (command.Result, error) {
	records, n, list, err := decodeAppend(c, make([]linking, 0, 1))
	if err != nil {
		return command.Result{}, err
	}
	topic := record.View(records).Topic()
	if !s.knowsTails(topic, list) {
		return command.Result{Err: ErrOldHint}, nil
	}
	records = append(s.scratch[:0], records...) // Raft still sends the entry to other nodes.
	if cap(records) <= keptScratch {
		s.scratch = records
	}
	low, _ := log.Range()
	return log.AppendTogether(records, n, func(position int64) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, l := range list {
			at := position + int64(l.at)
			record.PatchLiteLink(records[l.at:], l.name, s.extendLocked(topic, l, at, low), at)
		}
	})
}

// knowsTails reports whether each name has a row, or a hint that is new enough.
func (s *State) knowsTails(topic []byte, list []linking) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var tails map[string]Tail
	if p := s.parents[string(topic)]; p != nil {
		tails = p.tails
	}
	for _, l := range list {
		if l.hint.Indexed >= s.horizon {
			continue
		}
		if _, hasRow := tails[string(l.name)]; !hasRow {
			return false
		}
	}
	return true
}

// extendLocked gives the record at a position the next offset of its name. The log begins at low.
func (s *State) extendLocked(topic []byte, l linking, position, low int64) record.LiteLink {
	p := s.parents[string(topic)]
	if p == nil {
		p = &parent{tails: map[string]Tail{}}
		s.parents[string(topic)] = p
	}
	tail, hasRow := p.tails[string(l.name)]
	if !hasRow {
		tail = l.hint.Tail
	}
	if tail.Stream == 0 || tail.Position < max(low, p.floor) {
		if s.lastStream == 0 {
			s.first = position
		}
		s.lastStream++
		s.announceLocked()
		tail = Tail{Stream: s.lastStream}
	}
	p.tails[string(l.name)] = Tail{tail.Stream, tail.Next + 1, position}
	p.last = position
	return record.LiteLink{Stream: tail.Stream, Offset: tail.Next, Previous: tail.Position}
}
