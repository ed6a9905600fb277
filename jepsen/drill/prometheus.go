package drill

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"time"
)

// Real times of the Prometheus that the documentation describes.
const (
	scrapeInterval = 15 * time.Second
	lookback       = 5 * time.Minute
)

// prometheus is a running server.
type prometheus struct{ addr string }

var listening = regexp.MustCompile(`msg="Listening on".* address=(127\.0\.0\.1:\d+)`)

// startPrometheus starts one that scrapes the site's nodes and nothing else. It ends with the drill.
func (s *site) startPrometheus() {
	dir := filepath.Join(s.dir, "prometheus")
	scrape := millis(s.scaled(scrapeInterval))
	config := fmt.Sprintf("global: {scrape_interval: %s, scrape_timeout: %[1]s}\nrule_files: [alerts.yaml]\n"+
		"scrape_configs:\n  - job_name: raftmq\n    static_configs:\n", scrape)
	for _, n := range s.cluster.Nodes() {
		config += fmt.Sprintf("      - {targets: [%q], labels: {instance: %s}}\n", n.Addrs.HTTP, n.ID)
	}
	s.must(os.MkdirAll(dir, 0o755))
	s.must(os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o644))
	s.must(os.WriteFile(filepath.Join(dir, "alerts.yaml"), []byte(fasterRules(s.Shipped.rules, s.Factor)), 0o644))
	log, err := os.Create(filepath.Join(dir, "log"))
	s.must(err)
	defer log.Close()
	cmd := exec.Command(s.Prometheus, "--config.file", "prometheus.yml", "--storage.tsdb.path", "data",
		"--web.listen-address", "127.0.0.1:0", "--query.lookback-delta", millis(s.scaled(lookback)))
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	s.must(cmd.Start())
	s.atEnd(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // It reports the signal.
	})
	s.await("Prometheus listens", 0, func() error {
		text, _ := os.ReadFile(log.Name())
		m := listening.FindSubmatch(text)
		if m == nil {
			return fmt.Errorf("its log is: %s", text)
		}
		s.prometheus.addr = string(m[1])
		return nil
	})
}

func (p prometheus) get(ctx context.Context, path string, query url.Values, data any) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	address := "http://" + p.addr + "/api/v1/" + path + "?" + query.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || resp.StatusCode != http.StatusOK {
		return fmt.Errorf("the answer of Prometheus is %s: %s (%v)", resp.Status, answer.Error, err)
	}
	return nil
}

// alert is pending or firing.
type alert struct {
	Labels, Annotations map[string]string
	State               string
	// ActiveAt is when it became pending. An alert that has resolved and begun again has another one.
	ActiveAt time.Time
}

func (a alert) name() string { return a.Labels["alertname"] }

func (p prometheus) alerts(ctx context.Context) ([]alert, error) {
	var data struct{ Alerts []alert }
	err := p.get(ctx, "alerts", nil, &data)
	return data.Alerts, err
}

// highest returns the highest value of a query since a time, and false if a graph of it would be empty.
func (p prometheus) highest(ctx context.Context, query string, since time.Time, step time.Duration) (
	most float64, found bool, err error,
) {
	var data struct{ Result []struct{ Values [][2]any } }
	err = p.get(ctx, "query_range", url.Values{
		"query": {query},
		"start": {since.UTC().Format(time.RFC3339Nano)},
		"end":   {time.Now().UTC().Format(time.RFC3339Nano)},
		"step":  {millis(step)},
	}, &data)
	most = math.Inf(-1)
	for _, series := range data.Result {
		for _, sample := range series.Values {
			if v, err := strconv.ParseFloat(fmt.Sprint(sample[1]), 64); err == nil && math.Abs(v) < math.Inf(1) {
				most, found = max(most, v), true
			}
		}
	}
	return most, found, err
}
