package drill

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v3"
)

type rule struct {
	Alert, Expr string
	Annotations map[string]string
}

func shipped(t *testing.T) (*Shipped, []rule) {
	t.Helper()
	s, err := ReadShipped("../..")
	if err != nil {
		t.Fatal(err)
	}
	var file struct{ Groups []struct{ Rules []rule } }
	if err := yaml.Unmarshal([]byte(s.rules), &file); err != nil {
		t.Fatal(err)
	}
	var rules []rule
	for _, g := range file.Groups {
		rules = append(rules, g.Rules...)
	}
	return s, rules
}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// tested returns the alerts that promtool's tests expect to fire at some time, and those that they expect not to.
func tested(t *testing.T) (firing, quiet []string) {
	t.Helper()
	var file struct {
		Tests []struct {
			Cases []struct {
				Alertname string
				Alerts    []any `yaml:"exp_alerts"`
			} `yaml:"alert_rule_test"`
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, "rules_test.yaml")), &file); err != nil {
		t.Fatal(err)
	}
	for _, test := range file.Tests {
		for _, c := range test.Cases {
			if len(c.Alerts) > 0 {
				firing = append(firing, c.Alertname)
			} else {
				quiet = append(quiet, c.Alertname)
			}
		}
	}
	return firing, quiet
}

func TestEachAlertHasADrillATestAndInstructions(t *testing.T) {
	_, rules := shipped(t)
	var names, drilled, documented []string
	for _, d := range All() {
		for _, sign := range d.Signs {
			drilled = append(drilled, sign.Alert)
		}
	}
	page := read(t, "../../docs/operations/alerts.md")
	for _, m := range regexp.MustCompile(`(?m)^### (.*)`).FindAllStringSubmatch(page, -1) {
		documented = append(documented, m[1])
	}
	for _, r := range rules {
		if r.Alert == "" {
			continue
		}
		names = append(names, r.Alert)
		if want := "docs/operations/alerts.md#" + strings.ToLower(r.Alert); r.Annotations["runbook"] != want {
			t.Errorf("%s has the runbook %q, want %q", r.Alert, r.Annotations["runbook"], want)
		}
	}
	slices.Sort(names)
	firing, quiet := tested(t)
	for what, list := range map[string][]string{
		"a drill":                                drilled,
		"a section in docs/operations/alerts.md": documented,
		"a test in which they fire":              firing,
		"a test in which they must not fire":     quiet,
	} {
		if slices.Sort(list); !slices.Equal(slices.Compact(list), names) {
			t.Errorf("the alerts are %v,\nbut those with %s are %v", names, what, slices.Compact(list))
		}
	}
}

// Routes and silences of users name these alerts.
func TestReleasedAlertsStay(t *testing.T) {
	_, rules := shipped(t)
	for name := range strings.FieldsSeq(`NoLeader NodeDown OneFailureFromOutage ConsumerBehind DeadLetters
		TimersOverdue DiskFilling StoreRefuses DamagedData ReplicasDiffer DataSetAside ReplicaBehind SlowSends
		ClocksDiffer FewFilesLeft`) {
		if !slices.ContainsFunc(rules, func(r rule) bool { return r.Alert == "RaftMQ"+name }) {
			t.Errorf("RaftMQ%s is gone", name)
		}
	}
}

// The Helm chart replaces this text. A selector without it would mix the clusters of several releases.
func TestEachSelectorNamesTheJob(t *testing.T) {
	_, rules := shipped(t)
	for _, r := range rules {
		e, err := parser.NewParser(parser.Options{}).ParseExpr(r.Expr)
		if err != nil {
			t.Fatalf("%s: %v", r.Expr, err)
		}
		if selectors := len(parser.ExtractSelectors(e)); strings.Count(r.Expr, `job="raftmq"`) != selectors {
			t.Errorf(`not all %d selectors have job="raftmq": %s`, selectors, r.Expr)
		}
	}
}

func TestDrillsNameExistingPanels(t *testing.T) {
	s, _ := shipped(t)
	for _, d := range All() {
		for _, title := range d.panels {
			if !slices.ContainsFunc(s.panels, func(p panel) bool { return p.Title == title && len(p.Targets) > 0 }) {
				t.Errorf("%s: the dashboard has no panel %q", d.Name, title)
			}
		}
	}
}

func TestFasterRules(t *testing.T) {
	const rules = "interval: 15s\nexpr: rate(a[5m] offset 1m) > 10 * 60 and b > time() - 3600\nfor: 1h"
	const want = "interval: 750ms\nexpr: rate(a[15000ms] offset 3000ms) > 10 * 60 and b > time() - 3600 / 20\n" +
		"for: 180000ms"
	if got := fasterRules(rules, 20); got != want {
		t.Errorf("%s\nwant:\n%s", got, want)
	}
	s, _ := shipped(t)
	left := regexp.MustCompile(`\b\d+(s|m|h|d|w)\w*`).FindAllString(fasterRules(s.rules, 15), -1)
	if left = slices.DeleteFunc(left, func(d string) bool { return strings.HasSuffix(d, "ms") }); len(left) > 0 {
		t.Errorf("these durations of the shipped rules are not divided: %v", left)
	}
}
