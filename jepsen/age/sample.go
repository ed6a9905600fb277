package age

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/jepsen/liteapp"
)

// reading takes the figures of one sample, and collects the errors. A figure that cannot be read fails the run, because
// a series of zeros would level off.
type reading struct{ err error }

func (s *reading) text(text []byte, err error) []byte {
	s.err = errors.Join(s.err, err)
	return text
}

// number returns the last field of the first line that begins with a prefix.
func (s *reading) number(page []byte, prefix string) float64 {
	for line := range strings.Lines(string(page)) {
		if strings.HasPrefix(line, prefix) {
			fields := strings.Fields(line)
			value, err := strconv.ParseFloat(fields[len(fields)-1], 64)
			s.err = errors.Join(s.err, err)
			return value
		}
	}
	s.err = errors.Join(s.err, fmt.Errorf("the page has no line that begins with %q", prefix))
	return 0
}

func (s *reading) descriptors(pid int) float64 {
	entries, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	s.err = errors.Join(s.err, err)
	return float64(len(entries))
}

func (s *reading) mappings(pid int) float64 {
	return float64(bytes.Count(s.text(os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))), []byte("\n")))
}

// tree describes the content of a folder at all depths.
type tree struct {
	files   []string
	folders int
	largest int64 // size of a file
}

func (s *reading) tree(path ...string) (t tree) {
	root := filepath.Join(path...)
	err := filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
		switch {
		case path != root && errors.Is(err, fs.ErrNotExist): // The node deletes files meanwhile.
		case err != nil:
			return err
		case info.IsDir():
			t.folders++
		default:
			t.files = append(t.files, path)
			t.largest = max(t.largest, info.Size())
		}
		return nil
	})
	s.err = errors.Join(s.err, err)
	return t
}

// segmentObject matches the end of the name of an object that belongs to a tiered segment.
var segmentObject = regexp.MustCompile(`_\d{20}_\d+_[0-9a-f]{8}$`)

// bucket lists the objects of the backup and the objects of tiered storage.
func (s *reading) bucket(root string) (backup, tier []string) {
	for _, path := range s.tree(root).files {
		if strings.HasPrefix(path, filepath.Join(root, "tier")+"/") {
			tier = append(tier, path)
		} else {
			backup = append(backup, path)
		}
	}
	return backup, tier
}

func metricSeries(page []byte) (count float64) {
	for line := range bytes.Lines(page) {
		if line[0] != '#' {
			count++
		}
	}
	return count
}

// sample measures the node and the gateway that are never restarted, and the bucket.
func (r *run) sample(ctx context.Context) error {
	var s reading
	n, g := r.oldest, r.cluster.Gateways()[0]
	// Each of the two requests collects garbage. Only the second collection empties the pools of buffers.
	profile := s.text(n.Page(ctx, "/debug/pprof/heap?gc=1"))
	heap := s.text(n.Page(ctx, "/debug/pprof/heap?gc=1&debug=1"))
	metrics, gatewayMetrics := s.text(n.Page(ctx, "/metrics")), s.text(g.Page(ctx, "/metrics"))
	data := s.tree(n.DataDir)
	backup, tier := s.bucket(r.cfg.bucket())
	figures := []figure{
		{"heap in KiB", 2048, s.number(heap, "# HeapAlloc") / 1024},
		{"goroutines", 8, s.number(metrics, "go_goroutines")},
		// Each retained file has a descriptor and a mapping, and slow rounds leave fewer files.
		{"descriptors", 20, s.descriptors(n.PID())},
		{"mappings", 20, s.mappings(n.PID())},
		{"files and folders", 40, float64(len(data.files) + data.folders)},
		{"snapshot in bytes", 2048, float64(s.tree(n.DataDir, "raft", "snapshots").largest)},
		// A node forgets deleted names once per minute, so this series rises and falls.
		{"metric series", 60, metricSeries(metrics)},
		{"objects of the backup", 20, float64(len(backup))},
		{"tier: objects", 30, float64(len(tier))},
		{"tier: segments", 10, s.number(metrics, "raftmq_tier_segments ")},
		{"tier: cache in KiB", 2048, s.number(metrics, "raftmq_tier_cache_bytes ") / 1024},
		{"lite: names", 6 * liteapp.Names, s.number(metrics, "raftmq_lite_topics ")},
		{"lite: subscriptions", liteapp.Names, s.number(metrics, "raftmq_lite_subscriptions ")},
		{"lite: names in flight", liteapp.Names, s.number(metrics, "raftmq_lite_topics_in_flight ")},
		// The tails and offsets of the last round may still wait for their save.
		{"lite: replicated rows", 4 * liteapp.Names, s.number(metrics, "raftmq_lite_recent_rows ")},
		// A gateway cannot be asked to collect garbage, but its goal follows the live heap.
		{"gateway: heap goal in KiB", 2048, s.number(gatewayMetrics, "go_memstats_next_gc_bytes") / 1024},
		{"gateway: goroutines", 8, s.number(gatewayMetrics, "go_goroutines")},
		{"gateway: descriptors", 8, s.descriptors(g.PID())},
	}
	r.report.rotate("commit log segments", s.tree(n.DataDir, "store", "commitlog").files)
	r.report.rotate("consume queue files", s.tree(n.DataDir, "store", "consumequeue", residentName).files)
	r.report.rotate("key index files", s.tree(n.DataDir, "store", "index").files)
	r.report.rotate("files of Raft's log and snapshots", s.tree(n.DataDir, "raft").files)
	r.report.rotate("objects of the backup", backup)
	// The sweep also replaces its ledger, which says nothing about the expiry of messages.
	r.report.rotate("objects of tiered segments", slices.DeleteFunc(tier, func(path string) bool {
		return !segmentObject.MatchString(path)
	}))
	r.report.total("reads from the bucket", s.number(metrics, "raftmq_tier_read_requests_total "))
	if s.err != nil {
		return fmt.Errorf("take a sample: %w", s.err)
	}
	r.report.add(time.Since(r.began), figures)
	name := "last"
	if r.report.length() < warmUp(r.cfg.Time) {
		name = "warm"
	}
	return errors.Join(os.WriteFile(filepath.Join(r.cfg.Dir, "heap-"+name+".pprof"), profile, 0o644),
		os.WriteFile(filepath.Join(r.cfg.Dir, "metrics-"+name+".txt"), metrics, 0o644),
		r.deleted.checkForgotten(metrics, time.Now()))
}
