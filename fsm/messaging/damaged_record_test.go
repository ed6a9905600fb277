package messaging_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

// Go's client drops a message after any response to its send-back, so damage must never give a final error.
func TestSendBackOfADamagedMessageWaitsForTheRepair(t *testing.T) {
	for field, at := range map[string]int64{"magic": 4, "queue offset": 20, "physical offset": 35} {
		t.Run(field, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				var copies atomic.Pointer[[]store.Copy]
				copies.Store(&[]store.Copy{})
				dir := t.TempDir()
				n := newNodeOn(t, store.Config{
					Dir:       dir,
					ScrubRate: -1,
					Copies:    func(context.Context) []store.Copy { return *copies.Load() },
				})
				n.put("T", "", "body")
				n.stored("T", 0, 0)
				is(t, n.raft.Store.FlushAll(), nil)
				sendBack := func(phyOffset int64) error {
					return await(func(done func(error)) {
						n.Retries.SendBack(messaging.SendBack{Group: "g", PhyOffset: phyOffset}, done)
					})
				}
				is(t, sendBack(1), messaging.ErrNoMessage)

				whole := flipByte(t, filepath.Join(dir, "commitlog", fmt.Sprintf("%020d", 0)), at)
				if err := sendBack(0); !messaging.Temporary(err) {
					t.Fatalf("the result is final: %v", err)
				}
				fetch := func(_ context.Context, from, to int64, w io.Writer) error {
					_, err := w.Write(whole[from:to])
					return err
				}
				copies.Store(&[]store.Copy{{Node: "n2", Fetch: fetch}})
				eventually(t, "the retry is stored", func() bool { return sendBack(0) == nil })
			})
		})
	}
}

func TestCommitOfAHalfMessageWithADamagedTopicLeavesItOpen(t *testing.T) {
	dir := t.TempDir()
	n := newNodeOn(t, store.Config{Dir: dir, ScrubRate: -1})
	n.put("T", "TRAN_MSG=true,PGROUP=p", "body")
	half := n.stored(record.HalfTopic, 0, 0)
	at := bytes.Index(record.Append(nil, &half), []byte("T\x02REAL_QID"))
	flipByte(t, filepath.Join(dir, "commitlog", fmt.Sprintf("%020d", 0)), int64(at))
	err := await(func(done func(error)) { n.Transactions.End(messaging.End{Group: "p", Commit: true}, done) })
	if !messaging.Temporary(err) || n.raft.Tables.HalfEnded(0) {
		t.Errorf("the transaction has ended, or the result is final: %v", err)
	}
}

// flipByte damages a file, and returns its former content.
func flipByte(t *testing.T, path string, at int64) []byte {
	whole, err := os.ReadFile(path)
	is(t, err, nil)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	is(t, err, nil)
	defer f.Close()
	_, err = f.WriteAt([]byte{whole[at] ^ 1}, at)
	is(t, err, nil)
	return whole
}
