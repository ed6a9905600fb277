package raftnode

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

const messageSize = 1024

type benchMessage struct {
	data []byte
	slot chan struct{}
}

func (m *benchMessage) AppendCommand(dst []byte, _ int64) []byte { return append(dst, m.data...) }
func (m *benchMessage) Done(_ any, _ int, err error) {
	if err != nil {
		panic(err)
	}
	<-m.slot
}

// BenchmarkPropose is the product's path: single messages, batched by the proposer, with a bounded number
// of them outstanding.
func BenchmarkPropose(b *testing.B) {
	for _, outstanding := range []int{1, 64, 1024} {
		for _, inFlight := range []int{1, 2, 8} {
			if outstanding == 1 && inFlight > 1 {
				continue
			}
			b.Run(fmt.Sprintf("size=1KiB/outstanding=%d/entries=%d", outstanding, inFlight), func(b *testing.B) {
				c := startCluster(b, func(_ int, cfg *Config) { cfg.InFlightEntries = inFlight })
				leader := c.nodes[c.leader(b)]
				m := &benchMessage{data: make([]byte, messageSize), slot: make(chan struct{}, outstanding)}
				b.SetBytes(messageSize)
				b.ReportAllocs()
				b.ResetTimer()
				for range b.N {
					m.slot <- struct{}{}
					if err := leader.Propose(m); err != nil {
						b.Fatal(err)
					}
				}
				for range outstanding {
					m.slot <- struct{}{}
				}
				b.StopTimer()
				s := leader.Stats()
				b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "msg/s")
				b.ReportMetric(float64(s.Commands)/float64(s.Entries), "msg/entry")
			})
		}
	}
}

// BenchmarkLogStore stores entries one after the other and compacts the log as a node does.
func BenchmarkLogStore(b *testing.B) {
	for _, size := range []int{messageSize, 256 * messageSize} {
		b.Run(fmt.Sprintf("size=%dKiB", size>>10), func(b *testing.B) {
			cfg := Config{NodeID: "n", Dir: b.TempDir()}
			cfg.ensureDefaults()
			s, err := openLogStore(cfg)
			if err != nil {
				b.Fatal(err)
			}
			b.SetBytes(int64(size))
			b.ReportAllocs()
			var took []time.Duration
			index, stored := uint64(0), int64(0)
			for b.Loop() {
				index++
				begin := time.Now()
				if err := s.StoreLog(&raft.Log{Index: index, Term: 1, Data: make([]byte, size)}); err != nil {
					b.Fatal(err)
				}
				if stored += int64(size); stored >= cfg.SnapshotBytes {
					if err := s.DeleteRange(1, index-8); err != nil {
						b.Fatal(err)
					}
					stored = 0
				}
				took = append(took, time.Since(begin))
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)*99/100].Microseconds())/1000, "p99-ms")
			b.ReportMetric(float64(took[len(took)-1].Microseconds())/1000, "max-ms")
			if err := s.Close(); err != nil {
				b.Fatal(err)
			}
		})
	}
}
