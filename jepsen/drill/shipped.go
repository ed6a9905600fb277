package drill

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// Shipped are the monitoring files that users get.
type Shipped struct {
	rules  string
	panels []panel // with the queries of the dashboard's variables as one more panel
}

type panel struct {
	Title   string
	Targets []target
}

type target struct{ Expr string }

// ReadShipped reads the alert rules and the dashboard of a source tree.
func ReadShipped(source string) (*Shipped, error) {
	dir := filepath.Join(source, "docs", "monitoring")
	rules, err := os.ReadFile(filepath.Join(dir, "alerts.yaml"))
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, "grafana-dashboard.json")
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var dashboard struct {
		Panels     []panel
		Templating struct{ List []struct{ Definition string } }
	}
	if err := json.Unmarshal(b, &dashboard); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	variables := panel{Title: "variables"}
	for _, v := range dashboard.Templating.List {
		if inner, ok := strings.CutPrefix(v.Definition, "label_values("); ok {
			variables.Targets = append(variables.Targets, target{inner[:strings.LastIndex(inner, ",")]})
		}
	}
	return &Shipped{string(rules), append(dashboard.Panels, variables)}, nil
}

var (
	durations  = regexp.MustCompile(`(\[|offset |for: |interval: )(\d+[smh])\b`)
	secondsAgo = regexp.MustCompile(`time\(\) - \d+`)
)

// fasterRules divides the times for which the rules wait and look back. Limits on measured values, such as the ten
// minutes of a group's lag, stay as they are.
func fasterRules(rules string, factor int) string {
	if factor == 1 {
		return rules
	}
	rules = durations.ReplaceAllStringFunc(rules, func(text string) string {
		parts := durations.FindStringSubmatch(text)
		d, _ := time.ParseDuration(parts[2]) // The pattern admits only valid durations.
		return parts[1] + millis(d/time.Duration(factor))
	})
	return secondsAgo.ReplaceAllString(rules, fmt.Sprintf("$0 / %d", factor))
}

// millis is a duration as Prometheus reads it.
func millis(d time.Duration) string { return fmt.Sprintf("%dms", d.Milliseconds()) }

// query fills in Grafana's variables, as for a viewer who has selected everything.
func (t target) query(scrape time.Duration) string {
	return strings.NewReplacer("$__rate_interval", millis(4*scrape), "$job", "raftmq", "$topic", ".*", "$group", ".*").
		Replace(t.Expr)
}
