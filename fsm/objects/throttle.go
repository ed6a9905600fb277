package objects

import (
	"context"
	"io"

	"raftmq/commitlog/pace"
)

type throttleKey struct{}

// Throttle returns a context in which the backup rests after each slice of its work, as job says. Reading, summing and
// sending a piece takes a processor for a tenth of a second, and sends would wait behind that.
func Throttle(ctx context.Context, job pace.Job) context.Context {
	return context.WithValue(ctx, throttleKey{}, job)
}

// Rest follows the work on so many bytes.
func Rest(ctx context.Context, bytes int) {
	if bytes >= pace.Slice {
		job, _ := ctx.Value(throttleKey{}).(pace.Job)
		job.Rest(ctx.Done(), bytes)
	}
}

// ThrottledReader is how a Target passes over the data of a Put: it rests if the context of the Put asks for that.
func ThrottledReader(ctx context.Context, data []byte) io.Reader {
	return &throttledReader{ctx: ctx, left: data}
}

type throttledReader struct {
	ctx    context.Context
	left   []byte
	worked int // since the last rest
}

func (r *throttledReader) next(most int) (slice []byte) {
	if r.worked >= pace.Slice {
		Rest(r.ctx, r.worked)
		r.worked = 0
	}
	n := min(most, pace.Slice, len(r.left))
	slice, r.left, r.worked = r.left[:n], r.left[n:], r.worked+n
	return slice
}

func (r *throttledReader) Read(p []byte) (int, error) {
	if len(r.left) == 0 {
		return 0, io.EOF
	}
	return copy(p, r.next(len(p))), nil
}

// WriteTo spares io.Copy a copy.
func (r *throttledReader) WriteTo(w io.Writer) (written int64, err error) {
	for n := 0; len(r.left) > 0 && err == nil; written += int64(n) {
		n, err = w.Write(r.next(pace.Slice))
	}
	return written, err
}
