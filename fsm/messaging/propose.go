package messaging

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftnode"
)

// refusalsPerWarning is how many messages that are refused in a row share one line of the log.
const refusalsPerWarning = 50_000

// MayStore returns nil if this node may propose messages now. Messages for which Apply might have no space must not be
// proposed. Changes of tables need no such check, because they take no space in the commit log.
func (s *Service) MayStore() error {
	switch status := s.store.PutStatus(); {
	case status == store.OSPageCacheBusy:
		return &Error{Reason: ErrStoreStalled}
	case status == store.CreateMappedFileFailed:
		return s.NoteRefused(&Error{Reason: ErrNoSegment})
	case status != store.PutOK && s.store.Flags()&store.FlagDiskFull != 0:
		return s.NoteRefused(s.withDiskUse(ErrNotWriteable, errDiskFull))
	case status != store.PutOK:
		return s.NoteRefused(s.withDiskUse(ErrNotWriteable, nil))
	case s.PeersFull():
		return s.NoteRefused(&Error{Reason: ErrPeersFull})
	}
	if s.refusedInARow.Load() != 0 {
		s.refusedInARow.Store(0)
	}
	return nil
}

// Stopping returns the error of a call that is refused because this node stops.
func (s *Service) Stopping() error { return s.withDiskUse(ErrStopping, nil) }

var errDiskFull = errors.New("the broker's disk is full, so it takes no message; raftmq cluster status says what to do")

func (s *Service) withDiskUse(reason Reason, cause error) error {
	space := s.store.Space()
	use := fmt.Sprintf("CL: %5.2f CQ: %5.2f INDEX: %5.2f",
		space.CommitLog.Ratio(), space.ConsumeQueue.Ratio(), space.Index.Ratio())
	return &Error{Reason: reason, Value: use, Cause: cause}
}

// NoteRefused counts a message that this node could not take, and returns why. It logs the first one in a row, and then
// one in refusalsPerWarning.
func (s *Service) NoteRefused(why error) error {
	if n := s.refusedInARow.Add(1) - 1; n%refusalsPerWarning == 0 {
		s.Logger.Warn("refusing messages", "reason", why, "flags", s.store.Flags(), "refused-in-a-row", n)
	}
	return why
}

// Propose implements command.Proposer.
func (s *Service) Propose(p *command.Proposal) error { return s.typed(s.raft.Propose(p)) }

// ProposeRecords implements command.Proposer, with MayStore.
func (s *Service) ProposeRecords(p *command.Proposal) error { return s.proposeRecords(p) }

func (s *Service) proposeRecords(p raftnode.Proposal) error {
	if err := s.MayStore(); err != nil {
		return err
	}
	return s.typed(s.raft.Propose(p))
}

// StoreMessage stores a message as it is, in the queue that it names. It calls done once, perhaps before it returns.
func (s *Service) StoreMessage(m *record.Message, done func(command.Result, error)) {
	if len(m.Properties) > record.MaxPropertiesLen || !s.Fits(m, 0) {
		done(command.Result{}, s.tooLarge())
		return
	}
	encoded := record.Append(nil, m)
	err := s.ProposeRecords(&command.Proposal{
		Encode:  func(dst []byte, millis int64) []byte { return appendRecords(dst, encoded, 1, millis) },
		Applied: func(r command.Result, err error) { done(r, s.written(err)) },
	})
	if err != nil {
		done(command.Result{}, err)
	}
}

// appendRecords appends the command that stores count records of one queue.
func appendRecords(dst, records []byte, count int, storeMillis int64) []byte {
	record.PatchStoreTimestamps(records, storeMillis)
	dst, start := command.BeginAppend(dst)
	return command.EndAppend(append(dst, records...), start, count)
}

// written counts a write that failed after it was proposed, and returns its Error.
func (s *Service) written(err error) error {
	if err != nil {
		s.failedWrites.Add(1)
	}
	return s.typed(err)
}

// proposeChange proposes a change of the tables without waiting. Unless it returns an error, it calls done once, later.
func (s *Service) proposeChange(kind command.Kind, payload any, done func(error)) error {
	encoded, err := command.AppendJSON(nil, kind, payload)
	if err == nil {
		err = s.raft.Propose(&command.Proposal{
			Encode:  command.Encoded(encoded),
			Applied: func(_ command.Result, err error) { done(s.typed(err)) },
		})
	}
	return s.typed(err)
}

// Commit implements command.Commit. If the tables refuse a change, the reason is ErrFailed, and their error is the
// cause.
func (s *Service) Commit(ctx context.Context, changes ...command.Change) (err error) {
	if len(changes) == 0 {
		return nil
	}
	encoded := make([][]byte, len(changes))
	for i, c := range changes {
		if encoded[i], err = command.AppendJSON(nil, c.Kind(), c); err != nil {
			return s.typed(err)
		}
	}
	release, err := s.Quotas.ReserveQueues(topicsOf(changes)...)
	if err != nil {
		return s.typed(err)
	}
	defer release()
	listed := s.tables.ListingVersion()
	results, first, err := s.raft.ProposeWait(ctx, encoded...)
	for i := 0; i < len(changes) && err == nil; i++ {
		_, err = command.ResultOf(results, first+i, nil)
	}
	if s.AwaitCopies != nil && s.tables.ListingVersion() != listed && slices.ContainsFunc(changes, metadata.IsShared) {
		s.AwaitCopies(ctx)
	}
	return s.typed(err)
}

// RecordLimit is the largest total size of the records of one command, which share a commit log segment (Same-Bytes).
// It is 0 until the cluster's settings are known.
func (s *Service) RecordLimit() int64 {
	size := s.segmentSize.Load()
	if size == 0 {
		if settings, ok := s.tables.Settings(); ok {
			size = settings.SegmentSize
			s.segmentSize.Store(size)
		}
	}
	return size
}

// Permission is a caller's check whether its user may use a stored message. nil allows all messages.
type Permission func(record.View) error

func (may Permission) check(v record.View) error {
	if may == nil {
		return nil
	}
	return forbidden(may(v))
}
