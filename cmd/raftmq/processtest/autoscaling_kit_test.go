package processtest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
)

// shopPrometheus is a real Prometheus that scrapes each node of a shopCluster through a relay.
type shopPrometheus struct {
	c    shopCluster
	port int
	// stale is a node whose last scrape the relay repeats. That prolongs the time between two scrapes, in which
	// Prometheus still has the samples of a dead leader.
	stale atomic.Pointer[groupNode]
}

func (c shopCluster) startPrometheus() *shopPrometheus {
	p := &shopPrometheus{c: c, port: freePorts(c.t, 1)}
	var targets []string
	for _, n := range c.nodes {
		targets = append(targets, p.startRelay(n))
	}
	dir := c.t.TempDir()
	file := filepath.Join(dir, "prometheus.yml")
	const config = "scrape_configs: [{job_name: raftmq, scrape_interval: 1s, static_configs: [{targets: ['%s']}]}]"
	c.must(os.WriteFile(file, fmt.Appendf(nil, config, strings.Join(targets, "', '")), 0o600))
	startProcess(c.t, exec.Command("prometheus", "--config.file", file, "--storage.tsdb.path", dir,
		"--web.listen-address", loopback(p.port)))
	return p
}

func (p *shopPrometheus) startRelay(n *groupNode) (address string) {
	var last atomic.Pointer[[]byte]
	relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if p.stale.Load() != n {
			page, err := p.c.get(n.port+3, "/metrics")
			if err != nil {
				http.Error(w, err.Error(), http.StatusBadGateway)
				return
			}
			last.Store(&page)
		}
		_, _ = w.Write(*last.Load())
	}))
	p.c.t.Cleanup(relay.Close)
	return relay.Listener.Addr().String()
}

// query returns a trigger with KEDA's defaults.
func (p *shopPrometheus) query(text string) kedaTrigger {
	return p.c.prometheusTrigger(p.port, map[string]string{"query": text})
}

// awaitScrapes waits until Prometheus has a new scrape of each node.
func (p *shopPrometheus) awaitScrapes() {
	fresh := fmt.Sprintf("count(timestamp(raftmq_leader) * 1000 > %d)", time.Now().UnixMilli())
	p.c.awaitLag(float64(len(p.c.nodes)), p.query(fresh))
}
