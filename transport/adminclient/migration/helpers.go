package migration

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// atOnce is how many topics or brokers are asked at the same time.
const atOnce = 16

// each calls do for each element, several at a time, and returns the first error.
func each[T any](list []T, do func(i int, e T) error) error {
	var g errgroup.Group
	g.SetLimit(atOnce)
	for i, e := range list {
		g.Go(func() error { return do(i, e) })
	}
	return g.Wait()
}

// some joins the first elements of a list.
func some(list []string) string {
	const most = 10
	if len(list) > most {
		return fmt.Sprintf("%s, and %d more", strings.Join(list[:most], ", "), len(list)-most)
	}
	return strings.Join(list, ", ")
}

func union(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

func except(names, unwanted []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(unwanted, name) })
}
