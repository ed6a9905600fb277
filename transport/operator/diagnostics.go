package operator

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"maps"
	"runtime/pprof"
	"slices"
	"time"

	"raftmq/transport/api"
)

// maxCPUProfile bounds a profile of the CPU.
const maxCPUProfile = time.Minute

// diagnostics collects what this node can say about itself for a bug report. What cannot be collected is replaced by
// the reason.
func (o *Service) diagnostics(ctx context.Context, r api.DiagnosticsRequest) (api.DiagnosticsAnswer, error) {
	a := api.DiagnosticsAnswer{NodeID: o.cfg.Self.NodeID}
	add := func(name string, write func(w io.Writer) error) error {
		var packed bytes.Buffer
		zip := gzip.NewWriter(&packed)
		if err := write(zip); err != nil {
			fmt.Fprintf(zip, "not collected: %v\n", err)
		}
		if err := zip.Close(); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		a.Files = append(a.Files, api.DiagnosticsFile{Name: name, Gzip: packed.Bytes()})
		return nil
	}
	files := maps.Clone(o.cfg.Diagnostics)
	if files == nil {
		files = map[string]func(io.Writer) error{}
	}
	files["goroutines.txt"] = func(w io.Writer) error { return pprof.Lookup("goroutine").WriteTo(w, 1) }
	files["heap.pprof"] = func(w io.Writer) error { return pprof.Lookup("heap").WriteTo(w, 0) }
	if d := time.Duration(r.CPUProfileMillis) * time.Millisecond; d > 0 {
		files["cpu.pprof"] = func(w io.Writer) error { return profileCPU(ctx, w, min(d, maxCPUProfile)) }
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := add(name, files[name]); err != nil {
			return api.DiagnosticsAnswer{}, err
		}
	}
	return a, nil
}

func profileCPU(ctx context.Context, w io.Writer, d time.Duration) error {
	if err := pprof.StartCPUProfile(w); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return nil
}
