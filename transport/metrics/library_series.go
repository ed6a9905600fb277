package metrics

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	gometrics "github.com/hashicorp/go-metrics"
	"github.com/prometheus/client_golang/prometheus"
)

// librarySeries is a sink of go-metrics with the same series as that library's own sink for Prometheus. That one builds
// the name and stores the series again for each value, and Raft reports about 40 values for each entry.
//
// Series never expire: the code and the peers bound their number, and a counter that starts again at zero looks like a
// restart.
type librarySeries struct {
	namespace string

	mu    sync.RWMutex
	byKey map[string]prometheus.Collector // guarded by mu
}

var nameCharacters = strings.NewReplacer(" ", "_", ".", "_", "=", "_", "-", "_", "/", "_")

type seriesKind byte

const (
	gaugeSeries seriesKind = iota
	counterSeries
	summarySeries
)

// find returns a series, without an allocation if it exists.
func (s *librarySeries) find(kind seriesKind, parts []string, labels []gometrics.Label) prometheus.Collector {
	key := append(make([]byte, 0, 256), byte(kind))
	for _, part := range parts {
		key = append(append(key, '_'), part...)
	}
	for _, l := range labels {
		key = append(append(append(append(key, 0), l.Name...), 0), l.Value...)
	}
	s.mu.RLock()
	series := s.byKey[string(key)]
	s.mu.RUnlock()
	if series != nil {
		return series
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byKey[string(key)] == nil {
		s.byKey[string(key)] = kind.create(nameCharacters.Replace(s.namespace+"_"+strings.Join(parts, "_")), labels)
	}
	return s.byKey[string(key)]
}

func (k seriesKind) create(name string, labels []gometrics.Label) prometheus.Collector {
	constant := prometheus.Labels{}
	for _, l := range labels {
		constant[l.Name] = l.Value
	}
	switch k {
	case gaugeSeries:
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: name, ConstLabels: constant})
	case counterSeries:
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: name, ConstLabels: constant})
	}
	return prometheus.NewSummary(prometheus.SummaryOpts{
		Name:        name,
		Help:        name,
		ConstLabels: constant,
		Objectives:  map[float64]float64{0.5: 0.05, 0.9: 0.01, 0.99: 0.001},
		MaxAge:      10 * time.Second,
		AgeBuckets:  2, // Each value is sorted into every bucket.
	})
}

// Describe implements prometheus.Collector: the series are not known in advance.
func (*librarySeries) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (s *librarySeries) Collect(to chan<- prometheus.Metric) {
	s.mu.RLock()
	all := slices.Collect(maps.Values(s.byKey))
	s.mu.RUnlock()
	for _, series := range all {
		series.Collect(to)
	}
}

// SetGaugeWithLabels implements gometrics.MetricSink, as the methods that follow do.
func (s *librarySeries) SetGaugeWithLabels(key []string, v float32, labels []gometrics.Label) {
	s.find(gaugeSeries, key, labels).(prometheus.Gauge).Set(float64(v))
}

func (s *librarySeries) IncrCounterWithLabels(key []string, v float32, labels []gometrics.Label) {
	s.find(counterSeries, key, labels).(prometheus.Counter).Add(float64(max(v, 0)))
}

func (s *librarySeries) AddSampleWithLabels(key []string, v float32, labels []gometrics.Label) {
	s.find(summarySeries, key, labels).(prometheus.Summary).Observe(float64(v))
}

func (s *librarySeries) SetGauge(key []string, v float32)    { s.SetGaugeWithLabels(key, v, nil) }
func (s *librarySeries) IncrCounter(key []string, v float32) { s.IncrCounterWithLabels(key, v, nil) }
func (s *librarySeries) AddSample(key []string, v float32)   { s.AddSampleWithLabels(key, v, nil) }
func (*librarySeries) EmitKey([]string, float32)             {}
