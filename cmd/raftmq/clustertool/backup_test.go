package clustertool

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/cmd/raftmq/storetool"
	"raftmq/commitlog/store"
	"raftmq/commitlog/store/storetest"
	"raftmq/fsm/backup"
	"raftmq/fsm/command"
	"raftmq/fsm/datadir"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
	"raftmq/fsm/raftnode"
	"raftmq/scripts/testkit"
	"raftmq/transport"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/operator"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// sourceNode is a node as a backup sees it: a real store behind a real server, with faults on demand.
type sourceNode struct {
	id    string
	addr  string
	store *store.Store
	ready bool

	answers atomic.Int64 // requests for log bytes that were answered
	cutAt   atomic.Int64 // that many answers, then the connection is cut once; 0: never
	damaged atomic.Bool  // says that its bytes are damaged
	refuse  atomic.Bool  // cannot take a snapshot
	trimmed atomic.Int64 // retention is here when the first log bytes are asked for
	spaces  atomic.Int32 // how many spaces follow the tables' JSON: other bytes for the same tables
}

// head is a snapshot's head over the store as it is, in the layout of package fsm.
func (n *sourceNode) head(t testing.TB) []byte {
	t.Helper()
	tables := metadata.New()
	if err := tables.PutSettings(command.Settings{
		BrokerGroupID: "c1",
		ClusterName:   "C",
		BrokerName:    "B",
		SegmentSize:   1 << 20,
	}); err != nil {
		t.Fatal(err)
	}
	exported, err := tables.Export()
	if err != nil {
		t.Fatal(err)
	}
	low, _ := n.store.LogRange()
	b, err := json.Marshal(map[string]any{
		"version":  1,
		"applied":  7,
		"term":     1,
		"logMin":   max(low, n.trimmed.Load()),
		"position": n.store.Position(),
		"tables":   json.RawMessage(exported),
	})
	if err != nil {
		t.Fatal(err)
	}
	b = append(b, bytes.Repeat([]byte(" "), int(n.spaces.Load()))...)
	raw := binary.BigEndian.AppendUint32([]byte("RMQSNAP\x01"), uint32(len(b)))
	raw = append(raw, b...)
	return binary.BigEndian.AppendUint32(raw, crc32.Checksum(b, castagnoli))
}

func startSource(t *testing.T, id string, s *store.Store, ready bool) *sourceNode {
	t.Helper()
	n := &sourceNode{id: id, store: s, ready: ready}
	server := transport.NewServer(transport.Config{})
	ranges := &operator.LogRanges{Store: s}
	reply := func(r transport.Responder, v any) {
		b, err := json.Marshal(v)
		if err != nil {
			t.Error(err)
		}
		r.Reply(&remoting.Command{Body: b})
	}
	server.Handle(api.GetStatus.Code, func(r transport.Responder, _ *remoting.Command) {
		reply(r, api.NodeStatus{NodeID: id, Ready: ready, CaughtUp: true, BrokerGroupID: "c1"})
	})
	server.Handle(api.StartBackup.Code, func(r transport.Responder, _ *remoting.Command) {
		if n.refuse.Load() {
			r.ReplyError(remoting.ResponseSystemError, "no snapshot today")
			return
		}
		head := n.head(t)
		low, end := s.LogRange()
		reply(r, api.BackupStart{
			NodeID:        id,
			Version:       "1",
			BrokerGroupID: "c1",
			ClusterName:   "C",
			BrokerName:    "B",
			SegmentSize:   1 << 20,
			Level:         1,
			Snapshot:      "s1",
			Index:         7,
			Term:          1,
			StateBytes:    int64(len(head)),
			StateCRC:      backup.Sum(head),
			LogMin:        max(low, n.trimmed.Load()),
			LogEnd:        end,
		})
	})
	server.Handle(api.GetBackupState.Code, func(r transport.Responder, cmd *remoting.Command) {
		var req api.BackupState
		if err := json.Unmarshal(cmd.Body, &req); err != nil {
			t.Error(err)
		}
		rest := n.head(t)[req.Offset:]
		r.Reply(&remoting.Command{Body: rest[:min(len(rest), 100)]}) // in many pieces
	})
	ranges.Register(server)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n.addr = faulty(t, n, l.Addr().String())
	done := make(chan struct{})
	go func() { server.Serve(l); close(done) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_ = server.Shutdown(ctx)
		<-done
	})
	return n
}

// faulty is a server before the real one that passes requests on and puts the faults in.
func faulty(t *testing.T, n *sourceNode, behind string) string {
	t.Helper()
	front := transport.NewServer(transport.Config{})
	pass := func(r transport.Responder, cmd *remoting.Command) {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		c, err := client.Dial(ctx, behind)
		if err != nil {
			_ = r.Conn.Close()
			return
		}
		defer c.Close()
		resp, err := c.Invoke(ctx, &remoting.Command{Code: cmd.Code, Ext: cmd.Ext, Body: cmd.Body})
		if err != nil {
			_ = r.Conn.Close()
			return
		}
		r.Reply(resp)
	}
	for _, code := range []int32{api.GetStatus.Code, api.StartBackup.Code, api.GetBackupState.Code,
		remoting.RequestLogSum} {
		front.Handle(code, pass)
	}
	front.Handle(remoting.RequestLogRange, func(r transport.Responder, cmd *remoting.Command) {
		req, err := remoting.DecodeLogRange(cmd)
		if err != nil {
			t.Error(err)
		}
		switch cut := n.cutAt.Load(); {
		case n.damaged.Load():
			r.ReplyError(remoting.ResponseLogRangeDamaged, "damaged here")
		case req.Offset < n.trimmed.Load():
			answer := remoting.LogRangeAnswer{Offset: req.Offset, MinOffset: n.trimmed.Load()}
			resp := &remoting.Command{Code: remoting.ResponseLogRangeOutside, Remark: "it is gone"}
			answer.SetExt(resp)
			r.Reply(resp)
		case cut > 0 && n.answers.Load() >= cut:
			n.cutAt.Store(0)
			_ = r.Conn.Close()
		default:
			n.answers.Add(1)
			pass(r, cmd)
		}
	})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() { front.Serve(l); close(done) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_ = front.Shutdown(ctx)
		<-done
	})
	return l.Addr().String()
}

// twoSources are two nodes with the same log, the second one leading.
func twoSources(t *testing.T) (a, b *sourceNode) {
	t.Helper()
	return startSource(t, "n1", storetest.Filled(t, t.TempDir(), 120, 30000), false), startSource(t, "n2",
		storetest.Filled(t, t.TempDir(), 120, 30000), true)
}

func backUp(t *testing.T, dir, from string, nodes ...*sourceNode) (string, error) {
	t.Helper()
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.addr)
	}
	args := []string{"cluster", "backup", dir, "--name-servers", strings.Join(addrs, ",")}
	if from != "" {
		args = append(args, "--from", from)
	}
	out, _, err := clitest.Run(t, cli.AsRoot(&cobra.Command{Use: "raftmq"}, Commands()...), "", args...)
	return out, err
}

// afterStart is a source that calls a function whenever it has fixed a moment.
type afterStart struct {
	*source
	then func()
}

func (s afterStart) Start(ctx context.Context) (*backup.Moment, error) {
	defer s.then()
	return s.source.Start(ctx)
}

func transfer(ctx context.Context, from *sourceNode, to objects.Target, started func()) (*backup.Transfer, error) {
	src := &source{addrs: []string{from.addr}, peer: "test"}
	defer src.close()
	run := &backup.Transfer{From: afterStart{src, started}, To: to, Manual: true}
	return run, runBackup(ctx, run, io.Discard, nil)
}

func openBackup(t *testing.T, from objects.Target) *backup.Backup {
	t.Helper()
	b, err := backup.Open(t.Context(), from, backup.Choice{})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// whole checks that a backup is whole and has exactly the log of a node.
func whole(t *testing.T, dir string, n *sourceNode, from int64) {
	t.Helper()
	m := openBackup(t, objects.Folder(dir))
	var log bytes.Buffer
	if err := m.CopyLog(t.Context(), m.LogMin, m.LogEnd, &log); err != nil {
		t.Fatal(err)
	}
	_, end := n.store.LogRange()
	want, err := n.store.Checksum(from, end)
	if err != nil {
		t.Fatal(err)
	}
	if got := crc32.Checksum(log.Bytes(), castagnoli); m.LogMin != from || m.LogEnd != end || got != want {
		t.Errorf("log [%d, %d) with checksum %08x, want [%d, %d) with %08x", m.LogMin, m.LogEnd, got, from, end, want)
	}
}

// TestBackupGoesToTheNextNode: the copy begins at a follower; a cut connection, damaged bytes and a
// node that takes no snapshot only mean that another one is asked.
func TestBackupGoesToTheNextNode(t *testing.T) {
	a, b := twoSources(t)
	dir := t.TempDir()
	a.cutAt.Store(2)
	if out, err := backUp(t, filepath.Join(dir, "cut"), "", a, b); err != nil {
		t.Fatalf("%s%v", out, err)
	}
	whole(t, filepath.Join(dir, "cut"), a, 0)
	if a.answers.Load() != 2 || b.answers.Load() == 0 {
		t.Errorf("%d answers by the follower, %d by the leader", a.answers.Load(), b.answers.Load())
	}

	a.damaged.Store(true)
	if out, err := backUp(t, filepath.Join(dir, "damaged"), "n1", a, b); err != nil {
		t.Fatalf("%s%v", out, err)
	}
	whole(t, filepath.Join(dir, "damaged"), b, 0)
	a.damaged.Store(false)

	a.refuse.Store(true)
	if out, err := backUp(t, filepath.Join(dir, "refused"), "", a, b); err != nil {
		t.Fatalf("%s%v", out, err)
	}
	if m := openBackup(t, objects.Folder(filepath.Join(dir, "refused"))); m.Node != "n2" {
		t.Errorf("%+v", m.Manifest)
	}

	if _, err := backUp(t, filepath.Join(dir, "nobody"), "n9", a, b); err == nil ||
		!strings.Contains(err.Error(), "--from n9: there is no such node") {
		t.Errorf("from a node that is not there: %v", err)
	}
}

// TestBackupAtTheSameIndex: a run that was interrupted leaves the former backup whole, also when no entry came since
// and the node writes the same tables in other bytes.
func TestBackupAtTheSameIndex(t *testing.T) {
	a, _ := twoSources(t)
	dir := t.TempDir()
	for spaces := range int32(4) {
		a.spaces.Store(spaces)
		if out, err := backUp(t, dir, "", a); err != nil {
			t.Fatalf("%s%v", out, err)
		}
		a.spaces.Store(spaces + 1)
		ctx, interrupt := context.WithCancel(t.Context())
		_, err := transfer(ctx, a, objects.Folder(dir), interrupt)
		if files, _ := filepath.Glob(filepath.Join(dir, "snapshot-*")); err == nil || len(files) != 1 {
			t.Fatalf("%v, the tables are in %q", err, files)
		}
		whole(t, dir, a, 0)
	}
}

// TestBackupWhileMessagesExpire: if messages expire on all nodes before they are copied, the backup is made of
// a later moment, whose log begins behind them.
func TestBackupWhileMessagesExpire(t *testing.T) {
	testkit.Slow(t, "it waits for seconds")
	a, _ := twoSources(t)
	dir := filepath.Join(t.TempDir(), "backup")
	if _, err := backUp(t, dir, "", a); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(dir, "log")); err != nil {
		t.Fatal(err)
	}
	// The first moment has the whole log; then its first segment expires.
	if _, err := transfer(t.Context(), a, objects.Folder(dir), func() { a.trimmed.Store(1 << 20) }); err != nil {
		t.Fatal(err)
	}
	whole(t, dir, a, 1<<20)

	// It can be restored like any other: the log begins where it did there.
	data := filepath.Join(t.TempDir(), "data")
	if _, err := datadir.Dir(data).Restore(t.Context(), datadir.Restoration{
		Backup:  openBackup(t, objects.Folder(dir)),
		NodeID:  "n1",
		Members: []raftnode.Server{{ID: "n1", RaftAddr: "127.0.0.1:1", Voter: true}},
		Store: storetest.Complete(store.Config{
			SegmentSize:        1 << 20,
			MaxHashSlotNum:     1000,
			MaxIndexNum:        2000,
			MessageIndexEnable: true,
		}),
		Check: func(command.Settings) error { return nil },
	}); err != nil {
		t.Fatal(err)
	}
	clitest.MustRun(t, cli.AsRoot(&cobra.Command{Use: "raftmq"}, storetool.NewCommand()), "", "store", "verify",
		filepath.Join(data, "store"))
	s, err := store.Open(storetest.Complete(store.Config{
		Dir:         filepath.Join(data, "store"),
		SegmentSize: 1 << 20,
		OnFatal:     func(err error) { t.Error(err) },
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	low, end := s.LogRange()
	if _, want := a.store.LogRange(); low != 1<<20 || end != want || s.MaxOffset("T", 0) != 120 ||
		s.MinOffset("T", 0) == 0 {
		t.Errorf("log [%d, %d), want [%d, %d); queue [%d, %d)", low, end, 1<<20, want, s.MinOffset("T", 0),
			s.MaxOffset("T", 0))
	}
}

// TestBackupKeepsForeignFolders: a folder that holds something else is refused and stays as it is, also when that is a
// RocketMQ log alone. What is left of a backup that found no node is no such thing.
func TestBackupKeepsForeignFolders(t *testing.T) {
	a := startSource(t, "n1", storetest.Filled(t, t.TempDir(), 20, 3000), false)
	const segment = "commitlog/00000000000000000000"
	for _, name := range []string{segment, "commitlog/notes", "notes", "store/" + segment} {
		dir := t.TempDir()
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("mine"), 0o644); err != nil {
			t.Fatal(err)
		}
		if out, err := backUp(t, dir, "", a); err == nil || !strings.Contains(err.Error(), "holds no backup") {
			t.Errorf("%s: %s%v", name, out, err)
		}
		if b, err := os.ReadFile(path); string(b) != "mine" {
			t.Errorf("%s: %d bytes, %v", name, len(b), err)
		}
		if list, err := os.ReadDir(dir); len(list) != 1 {
			t.Errorf("%s: the folder has %v now, %v", name, list, err)
		}
	}
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, backup.LogDir), 0o755); err != nil {
		t.Fatal(err)
	}
	if out, err := backUp(t, dir, "", a); err != nil {
		t.Errorf("%s%v", out, err)
	}
}
