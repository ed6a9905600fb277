package tier

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"

	"golang.org/x/sync/errgroup"
)

const (
	// inspectTime bounds one request of an Inspector, and inspectAtOnce is how many segments it looks at together.
	inspectTime   = 5 * time.Minute
	inspectAtOnce = 4
)

// Fault is an object that a state needs and cannot read.
type Fault struct {
	Object, Problem string
	// Lost is false if the messages still exist: the object is archived, or only its position map is damaged.
	Lost bool
}

func (f Fault) String() string { return f.Object + " " + f.Problem }

// faultOf returns the fault that an error shows. It returns the error itself if that says nothing about the object.
func faultOf(name string, err error) (*Fault, error) {
	switch {
	case errors.Is(err, os.ErrNotExist):
		return &Fault{name, "is missing", true}, nil
	case errors.Is(err, ErrDamaged):
		return &Fault{name, "is damaged", true}, nil
	case errors.Is(err, objects.ErrCold):
		return &Fault{name, "is archived", false}, nil
	}
	return nil, err
}

// Inspector reads the objects that a state needs, without a cache. The state is that of a running node or of a restore
// point. An Inspector changes nothing, and is safe for concurrent use.
type Inspector struct {
	bucket objects.Target
	tables *metadata.Tables
}

// NewInspector returns an Inspector. The bucket may be nil.
func NewInspector(bucket objects.Target, tables *metadata.Tables) *Inspector {
	return &Inspector{bucket, tables}
}

// get returns a range of an object that intact has accepted, or else the bytes of a second read with ErrDamaged. The
// bytes of the first read may have changed on their way.
func (in *Inspector) get(ctx context.Context, f frame, intact func([]byte) bool) (data []byte, err error) {
	if in.bucket == nil {
		return nil, ErrNoBucket
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTime)
	defer cancel()
	for range 2 {
		data, err = in.bucket.Get(ctx, f.object, f.at, f.length)
		if err != nil || intact(data) {
			return data, err
		}
	}
	return data, ErrDamaged
}

func (in *Inspector) plain(ctx context.Context, f frame) ([]byte, error) {
	data, err := in.get(ctx, f, func(data []byte) bool { return checksum(data) == f.sum })
	if err != nil {
		return nil, err
	}
	return f.unpack(data)
}

// intactIn reports whether some bytes have the frame at its place.
func (e extent) intactIn(data []byte) bool {
	return e.at+e.length <= int64(len(data)) && checksum(data[e.at:e.at+e.length]) == e.sum
}

// contents is an index with the blocks that the state needs, by the number in the name of their object.
type contents struct {
	*index
	needed map[int][]place
}

// open returns exactly one of its three results.
func (in *Inspector) open(ctx context.Context, row command.TieredSegment) (*contents, *Fault, error) {
	plain, err := in.plain(ctx, indexFrame(row))
	if err != nil {
		fault, err := faultOf(IndexName(row), err)
		return nil, fault, err
	}
	x, err := decodeIndex(row, plain)
	if err != nil { // The bytes are those that were written, so the object is not at fault.
		return nil, nil, err
	}
	c := &contents{x, map[int][]place{}}
	for _, q := range x.queues {
		for _, b := range q.blocks {
			if needs(in.tables, row.From, q.queueName, b) {
				c.needed[b.object+1] = append(c.needed[b.object+1], x.place(q.queueName, b))
			}
		}
	}
	return c, nil, nil
}

// rest returns what open has not read of an object: the position map of the index, or a whole data object.
func (c *contents) rest(number int) frame {
	if number > 0 {
		return frame{c.objectName(number - 1), extent{length: c.objects[number-1].size}}
	}
	f := frame{IndexName(c.segment), extent{at: int64(c.segment.IndexLength)}}
	for _, p := range c.pages {
		f.length += p.length
	}
	return f
}

// neededObjects returns the numbers of the index and of the data objects with needed blocks, in order.
func (c *contents) neededObjects() []int {
	numbers := []int{0}
	for number := range c.needed {
		numbers = append(numbers, number)
	}
	slices.Sort(numbers)
	return numbers
}

// check reads the rest of an object, and returns the needed blocks that it lacks. Damage elsewhere is no fault.
func (in *Inspector) check(ctx context.Context, c *contents, number int) (lacking []place, _ *Fault, _ error) {
	if number == 0 {
		fault, err := in.checkPositionMap(ctx, c)
		return nil, fault, err
	}
	lacking = slices.Clone(c.needed[number])
	if len(lacking) == 0 {
		return nil, nil, nil
	}
	f := c.rest(number)
	_, err := in.get(ctx, f, func(data []byte) bool {
		lacking = slices.DeleteFunc(lacking, func(p place) bool { return p.intactIn(data) })
		return len(lacking) == 0
	})
	fault, err := faultOf(f.object, err)
	return lacking, fault, err
}

func (in *Inspector) checkPositionMap(ctx context.Context, c *contents) (*Fault, error) {
	f := c.rest(0)
	_, err := in.get(ctx, f, func(data []byte) bool {
		return !slices.ContainsFunc(c.pages, func(p page) bool { return !p.intactIn(data) })
	})
	if errors.Is(err, ErrDamaged) {
		return &Fault{f.object, "has a damaged position map", false}, nil
	}
	return faultOf(f.object, err)
}

// checkNamed is check for an object's name. An object that is no longer needed has no fault. If the index cannot be
// read, the fault is that of the index.
func (in *Inspector) checkNamed(ctx context.Context, name string) ([]place, *Fault, error) {
	o, number, _ := parseName(name)
	row, found := o.rowIn(in.tables.Tier())
	if !found {
		return nil, nil, nil
	}
	c, fault, err := in.open(ctx, row)
	if c == nil {
		return nil, fault, err
	}
	return in.check(ctx, c, number)
}

// inspectEach calls a function for several elements at once, until the first error.
func inspectEach[T any](ctx context.Context, list []T, inspect func(context.Context, T) error) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(inspectAtOnce)
	for i := 0; i < len(list) && running.Err() == nil; i++ {
		group.Go(func() error { return inspect(running, list[i]) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}
