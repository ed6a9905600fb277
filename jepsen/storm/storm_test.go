package storm

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftmq/jepsen/cluster"
)

func draw(seed uint64, number int, all []*fault) (rounds []round) {
	p := newPlanner(seed, number, all)
	for range 5000 {
		rounds = append(rounds, p.next())
	}
	return rounds
}

func TestPlanDependsOnSeedAndCluster(t *testing.T) {
	all := faults()
	plan := draw(7, 1, all)
	if !slices.Equal(plan, draw(7, 1, all)) {
		t.Error("one seed gave two plans")
	}
	if slices.Equal(plan, draw(8, 1, all)) || slices.Equal(plan, draw(7, 2, all)) {
		t.Error("another seed or another cluster gave the same plan")
	}
	for _, f := range all {
		if !slices.ContainsFunc(plan, func(r round) bool { return r.fault == f }) {
			t.Errorf("%s was never drawn", f.name)
		}
	}
	for _, r := range plan {
		if r.fault.alone && (r.second != nil || r.hurry) || r.second != nil && !r.second.atFollower || r.waiting < 1 {
			t.Fatalf("%s: %+v", r.fault.name, r)
		}
	}
}

func TestChooseSaysWhatItLeavesOut(t *testing.T) {
	chosen, leftOut, err := choose([]string{"pause", "cut"}, machine{})
	if err != nil || len(chosen) != 1 || !slices.Equal(leftOut, []string{"cut needs root and iproute2"}) {
		t.Errorf("%d faults, left out %q, %v", len(chosen), leftOut, err)
	}
	if chosen, leftOut, _ = choose(nil, machine{true, true, true}); len(chosen) != len(faults()) || leftOut != nil {
		t.Errorf("%d faults, left out %q", len(chosen), leftOut)
	}
	for names, want := range map[string]string{"slow-disk": "/dev/fuse", "pause,paws": `"paws"; allowed: pause`} {
		_, _, err := choose(strings.Split(names, ","), machine{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", names, err, want)
		}
	}
}

func TestReportAddsClustersUp(t *testing.T) {
	var r Report
	for _, size := range []int{3, 5, 3} {
		one := Report{
			Clusters: map[int]int{size: 1}, Faults: map[string]FaultCount{}, LeaderChanges: size,
			LongestStall: time.Duration(size) * time.Second,
		}
		one.count("pause", true)
		one.count("full-disk", false)
		one.countAtFollower("pause")
		r.add(&one)
	}
	r.Violations = []Violation{{Check: WritesStall, Detail: "first line\nsecond line"}}
	for _, want := range []string{
		"| pause | 3 | 3 | 3 |\n", "| full-disk | 3 | 0 | 0 |\n", "| all | 6 | 3 | 3 |\n", "| leader changes | 11 |\n",
		"2 of 3 nodes, 1 of 5 nodes", "5.0s (allowed: 10s)", "- **Violation**: writes stall: first line\n",
	} {
		if !strings.Contains(r.Markdown(), want) {
			t.Errorf("no %q in:\n%s", want, r.Markdown())
		}
	}
}

func TestOverloadCountsItsSeconds(t *testing.T) {
	o := overload{began: time.Now()}
	at := func(millis int) time.Time { return o.began.Add(time.Duration(millis) * time.Millisecond) }
	o.note(at(1100), at(1200))
	o.note(at(1500), at(1600))
	o.note(at(4900), at(6100))
	for span, want := range map[[2]int]time.Duration{
		{0, 20_000}:  4 * time.Second,
		{2000, 3999}: 0,
		{5200, 5500}: 300 * time.Millisecond,
	} {
		if got := o.within(at(span[0]), at(span[1])); got != want {
			t.Errorf("%v: %v, want %v", span, got, want)
		}
	}
}

func server(t *testing.T) string {
	t.Helper()
	if testing.Short() {
		t.Skip("starts clusters")
	}
	bin, err := cluster.Build(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

// Clusters are replaced, the storm ends after the wanted number of leader changes, and nothing stays behind.
func TestStormEndsAfterItsLeaderChanges(t *testing.T) {
	dir := t.TempDir()
	r, err := Run(t.Context(), Config{
		Binary: server(t), Dir: dir, LeaderChanges: 6, Clusters: 1, Nodes: []int{3}, CheckEvery: 1, Rounds: 2,
		Faults:  []string{"pause", "kill"},
		Timeout: 400 * time.Millisecond, // other packages are tested meanwhile
	})
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	err = r.Print(&out)
	if err != nil || len(r.Violations) > 0 || r.LeaderChanges < 6 || r.Checks == 0 || r.Acknowledged == 0 {
		t.Errorf("%v\n%s", err, &out)
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("%s stays", left[0].Name())
	}
}

// Each of the storm's own checks fails when its cause is there.
func TestChecksFindTheirCause(t *testing.T) {
	bin := server(t)
	for check, cause := range map[string]func(*trial, *node) error{
		ReplicasDiffer: func(_ *trial, n *node) error {
			log, err := os.OpenFile(n.LogPath, os.O_APPEND|os.O_WRONLY, 0)
			if err != nil {
				return err
			}
			_, err = log.WriteString("[ERROR] this node's data differs from the majority: index=7\n")
			return errors.Join(err, log.Close())
		},
		DataPutAside: func(_ *trial, n *node) error {
			return os.MkdirAll(filepath.Join(n.DataDir, "aside", "20260101T000000Z-1"), 0o755)
		},
		UnexpectedExit: func(_ *trial, n *node) error {
			p, err := os.FindProcess(n.PID())
			if err == nil {
				err = p.Kill()
				<-n.Done()
			}
			return err
		},
		RaftFilesGrow: func(_ *trial, n *node) error {
			_, bound := n.disk.raftBytes()
			path := filepath.Join(n.DataDir, "raft", "large")
			return errors.Join(os.WriteFile(path, nil, 0o644), os.Truncate(path, bound))
		},
		BackupDamaged: func(tr *trial, _ *node) error {
			// The leader uploads damaged pieces again, so a file takes the place of their folder.
			pieces := filepath.Join(tr.bucket(), "log")
			for {
				err := errors.Join(os.RemoveAll(pieces), os.WriteFile(pieces, nil, 0o644))
				if !errors.Is(err, syscall.EISDIR) { // Otherwise the leader has written in between.
					return err
				}
			}
		},
		WritesStall: func(tr *trial, n *node) error {
			err := errors.Join(n.Pause(), tr.nodes[1].Pause())
			tr.settled = false
			tr.load.mu.Lock()
			defer tr.load.mu.Unlock()
			tr.load.mu.lastAck = time.Now().Add(-MaxStall) // instead of waiting that long
			return err
		},
	} {
		t.Run(check, func(t *testing.T) {
			s := &storm{cfg: Config{Binary: bin, Dir: t.TempDir(), Timeout: time.Second}}
			s.cfg.Features = check == BackupDamaged
			s.cfg.ensureDefaults()
			s.overload.began = time.Now()
			s.machine.tmpfs = canMount(s.cfg.Dir)
			tr := newTrial(s, 1, 3)
			defer tr.close(false)
			if err := tr.open(); err != nil {
				t.Fatal(err)
			}
			tr.load.describe(0, tr.nodes)
			ctx := t.Context()
			for _, step := range []func() error{
				func() error { return tr.settle(ctx) },
				func() error { return tr.nextTopic(ctx) },
				func() error { return tr.check(ctx, true) },
				func() error { return cause(tr, tr.nodes[2]) },
			} {
				if err := step(); err != nil {
					t.Fatal(err)
				}
			}
			if err := tr.check(ctx, true); err == nil || !strings.HasPrefix(err.Error(), check+": ") {
				t.Errorf("found %v", err)
			}
		})
	}
}

// A full disk takes no byte until it is healed, and a failed cluster's files outlive their tmpfs.
func TestDiskFillsAndKeepsItsFiles(t *testing.T) {
	dir := t.TempDir()
	if !canMount(dir) {
		t.Skip("needs the right to mount a tmpfs")
	}
	d, err := openDisk(filepath.Join(dir, "data"), true, false)
	if err != nil {
		t.Fatal(err)
	}
	path, content := filepath.Join(d.data, "file"), []byte("content")
	heal, err := d.fill()
	if err == nil {
		if os.WriteFile(path, content, 0o644) == nil {
			t.Error("the full disk took a file")
		}
		err = errors.Join(heal(), os.WriteFile(path, content, 0o644))
	}
	if err := errors.Join(err, d.close(true)); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, content) {
		t.Errorf("kept %q, %v", got, err)
	}
}
