package tier

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"raftmq/commitlog/store"
)

func TestTheNextBlockIsFoundByGallopingFromThePreviousBlock(t *testing.T) {
	withArchive(t, func(a *archive) {
		for segment := range 32 {
			if slices.Contains([]int{0, 16, 17, 28}, segment) {
				a.move(queueT, queueT)
			} else {
				a.move(queueU)
			}
		}
		s := a.source(1 << 20)
		getOne(s, 2)
		a.wantReads("index 16", "data 16")
		getOne(s, 4)
		a.wantReads("index 17", "data 17")
		getOne(s, 6)
		a.wantReads("index 18", "index 20", "index 24", "index 28", "data 28")
	})
}

func TestASearchGoesAroundOnlySoManyLostIndexes(t *testing.T) {
	withArchive(t, func(a *archive) {
		for range mostLostIndexes + 2 {
			a.remove(IndexName(a.move(queueT)))
		}
		_, err := a.source(1<<20).locate(a.t.Context(), queueLife{queueName: queueT}, 0, nil)
		if reads := a.watched.reads.take(); !errors.Is(err, os.ErrNotExist) || len(reads) != mostLostIndexes {
			a.t.Errorf("the search ends with %v after the reads %q", err, reads)
		}
	})
}

func TestASequentialReaderOfASparseQueueNeverWaitsAgain(t *testing.T) {
	withArchive(t, func(a *archive) {
		const segments = 2*aheadBlocks + 1
		for range 2 * segments {
			a.move(queueT)
		}
		s := a.source(64 << 10) // Its share for reading ahead is less than all blocks.
		getOne(s, 0)
		a.wantReads("index 17", "index 8", "index 4", "index 2", "index 1", "index 0", "data 0")
		getOne(s, 0)
		var want []string
		for segment := 1; segment < segments; segment++ {
			if segment <= aheadBlocks {
				want = append(want, fmt.Sprint("data ", segment))
			}
			if !slices.Contains([]int{1, 2, 4, 8}, segment) {
				want = append(want, fmt.Sprint("index ", segment))
			}
		}
		a.wantReads(want...)
		for offset := range int64(2 * segments) {
			if status := getOne(s, offset); status != store.Found {
				a.t.Fatalf("offset %d has the status %v", offset, status)
			}
		}
	})
}

func TestReadingAheadBeginsAtTheEndOfABlockAndEndsWithTheQueue(t *testing.T) {
	withArchive(t, func(a *archive) {
		a.move(queueT, queueT)
		a.move(queueT)
		for range 4 {
			a.move(queueU)
		}
		s := a.source(1 << 20)
		getOne(s, 0)
		a.wantReads("index 3", "index 1", "index 0", "data 0")
		getOne(s, 0)
		a.wantReads()
		getOne(s, 1)
		a.wantReads("data 1")
	})
}
