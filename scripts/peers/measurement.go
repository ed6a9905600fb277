package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

const (
	resultFile = "result.json"
	// logTime is the form of the time in the logs of RaftMQ.
	logTime = "2006-01-02T15:04:05.000Z07:00"
	// spikeFactor is how many times the p99 of the median second makes a second a spike.
	spikeFactor = 3
)

// measurement is the raw result of a turn. The tables and the plots need nothing else. Durations are in nanoseconds.
type measurement struct {
	System      string
	Row, Turn   int
	Workload    workload
	Flags       []string
	Failure     string `json:",omitempty"`
	Interrupted bool   `json:",omitempty"`

	Began, EventBegan                     time.Time     `json:",omitzero"`
	Took, EventTook                       time.Duration `json:",omitzero"`
	Messages, Unsent, Retries, Duplicates int
	CPU                                   processorTimes
	DiskBytes, NetworkBytes               int64

	// The latencies count from the scheduled time. With an event, they cover the messages that were due during it.
	Sent, Acknowledged, Received distribution
	Seconds                      []second
}

// second has the latencies, in milliseconds, of the messages that were due in one second.
type second struct {
	Slowest                  time.Time // the scheduled time of the message that took longest to its consumer
	P50, P99, Max            float64   // to the consumer
	MaxAcknowledged, MaxSent float64
}

func (m *measurement) complete() bool { return m.Failure == "" && !m.Interrupted }

func (m *measurement) outcome() string {
	switch {
	case m.Interrupted:
		return "interrupted"
	case m.Failure != "":
		return "FAILED: " + m.Failure
	}
	return fmt.Sprintf("all %d messages arrived, p50 %.2f ms, p99 %.2f ms", m.Messages, m.Received.millis(50),
		m.Received.millis(99))
}

// takeLatencies evaluates the ledger's last pass.
func (m *measurement) takeLatencies(l *ledger) {
	l.mu.Lock()
	defer l.mu.Unlock()
	m.Began = l.began
	m.Messages, m.Unsent = l.sent.count, l.messages-l.sent.count
	m.Retries, m.Duplicates = l.retries, l.duplicates
	measured := min(messagesIn(m.Workload.Duration, l.rate), l.sent.count)
	from, to := 0, measured
	if !m.EventBegan.IsZero() {
		from = min(messagesIn(max(m.EventBegan.Sub(l.began), 0), l.rate), measured)
		to = min(from+messagesIn(m.EventTook, l.rate)+1, measured)
	}
	m.Sent = distributionOf(l.sent.micros[from:to])
	m.Acknowledged = distributionOf(l.acknowledged.micros[from:to])
	m.Received = distributionOf(l.received.micros[from:to])
	for i := 0; i < measured; i += l.rate {
		m.Seconds = append(m.Seconds, l.second(i, min(i+l.rate, measured)))
	}
}

func (p *pass) second(from, to int) second {
	micros := p.received.micros[from:to]
	received := distributionOf(micros)
	return second{
		Slowest:         p.began.Add(p.due(from + slices.Index(micros, slices.Max(micros)))),
		P50:             received.millis(50),
		P99:             received.millis(99),
		Max:             received.millis(100),
		MaxAcknowledged: float64(slices.Max(p.acknowledged.micros[from:to])) / 1000,
		MaxSent:         float64(slices.Max(p.sent.micros[from:to])) / 1000,
	}
}

// timeline has a line for each second. The lines begin as the nodes' log lines do, so that sort merges them.
func (m *measurement) timeline() (text []byte) {
	var p99s []float64
	for _, s := range m.Seconds {
		p99s = append(p99s, s.P99)
	}
	usual := median(p99s)
	for i, s := range m.Seconds {
		level := "[LOAD] "
		if s.P99 > spikeFactor*usual {
			level = "[SPIKE]"
		}
		text = fmt.Appendf(text, "%s %s second=%d p50=%.2f p99=%.2f max=%.2f max-acknowledged=%.2f max-sent=%.2f\n",
			s.Slowest.Format(logTime), level, i, s.P50, s.P99, s.Max, s.MaxAcknowledged, s.MaxSent)
	}
	if !m.EventBegan.IsZero() {
		text = fmt.Appendf(text, "%s [EVENT] %s begins\n", m.EventBegan.Format(logTime), m.Workload.Event)
		ended := m.EventBegan.Add(m.EventTook)
		text = fmt.Appendf(text, "%s [EVENT] %s ends\n", ended.Format(logTime), m.Workload.Event)
	}
	return text
}

// save writes the result so that a run that is killed leaves no partial file.
func (m *measurement) save(dir string) error {
	if err := os.WriteFile(filepath.Join(dir, "latency.log"), m.timeline(), 0o644); err != nil {
		return err
	}
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, resultFile)
	if err := os.WriteFile(path+".new", text, 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// loadMeasurements returns the results in a folder, in the order of their turns and rows.
func loadMeasurements(dir string) (all []*measurement, err error) {
	paths, err := fs.Glob(os.DirFS(dir), "*/*/"+resultFile)
	if err != nil {
		return nil, err
	}
	for _, path := range paths {
		text, err := os.ReadFile(filepath.Join(dir, path))
		if err != nil {
			return nil, err
		}
		m := &measurement{}
		if err := json.Unmarshal(text, m); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		all = append(all, m)
	}
	slices.SortStableFunc(all, func(a, b *measurement) int { return cmp.Or(a.Turn-b.Turn, a.Row-b.Row) })
	return all, nil
}

// nextTurn returns the number of the first turn that a run adds to a folder.
func nextTurn(dir string, planned []workload) (int, error) {
	earlier, err := loadMeasurements(dir)
	next := 1
	for _, m := range earlier {
		next = m.Turn + 1
		if slices.ContainsFunc(planned, func(w workload) bool { return w.Name == m.Workload.Name && w != m.Workload }) {
			return 0, fmt.Errorf("%s has workload %s with other settings: name another --out", dir, m.Workload.Name)
		}
	}
	return next, err
}
