package metrics

import (
	"fmt"
	"testing"

	gometrics "github.com/hashicorp/go-metrics"
	promsink "github.com/hashicorp/go-metrics/prometheus"
	"github.com/prometheus/client_golang/prometheus"
)

// TestLibrarySeries compares with the sink of go-metrics, whose series released dashboards use.
func TestLibrarySeries(t *testing.T) {
	own := &librarySeries{namespace: "mq", byKey: map[string]prometheus.Collector{}}
	ownRegistry, libraryRegistry := prometheus.NewRegistry(), prometheus.NewRegistry()
	ownRegistry.MustRegister(own)
	library, err := promsink.NewPrometheusSinkFrom(promsink.PrometheusOpts{Registerer: libraryRegistry})
	if err != nil {
		t.Fatal(err)
	}
	gather := func(s gometrics.MetricSink, registry *prometheus.Registry, prefix ...string) string {
		for i := range 300 {
			v, peer := float32(i), []gometrics.Label{{Name: "peer_id", Value: fmt.Sprint("n/", i%3)}}
			s.SetGauge(append(prefix, "raft", "a b.c=d-e/f"), v)
			s.SetGaugeWithLabels(append(prefix, "health"), v, peer)
			s.IncrCounter(append(prefix, "raft", "apply"), v)
			s.IncrCounterWithLabels(append(prefix, "logs"), v, peer)
			s.AddSample(append(prefix, "raft", "commitTime"), v)
			s.AddSampleWithLabels(append(prefix, "heartbeat"), v, peer)
		}
		families, err := registry.Gather()
		if err != nil || len(families) != 6 {
			t.Fatalf("%v, %v", families, err)
		}
		text := ""
		for _, f := range families {
			for _, m := range f.Metric {
				text += fmt.Sprintln(f.GetName(), f.GetHelp(), f.GetType(), m.Label, m.Gauge, m.Counter.GetValue(),
					m.Summary.GetSampleCount(), m.Summary.GetSampleSum(), m.Summary.GetQuantile())
			}
		}
		return text
	}
	if got, want := gather(own, ownRegistry), gather(library, libraryRegistry, "mq"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	key := []string{"raft", "apply"}
	if n := testing.AllocsPerRun(100, func() { own.IncrCounter(key, 1) }); n > 0 {
		t.Errorf("%v allocations for a value", n)
	}
}
