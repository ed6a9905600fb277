package setting

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
)

type boat struct {
	ShipName  string
	Draught   int64
	Watch     time.Duration
	Crew      int
	Ports     []string
	Motor     bool
	CallHours string
}

func noName(text string) (string, error) {
	if strings.ContainsAny(text, " /") || text == "" {
		return "", ErrNotAllowed
	}
	return text, nil
}

func boatTable() Table[boat] {
	return Table[boat]{{"Hull", []*Setting[boat]{
		{Name: "ship-name", RocketMQ: "brokerName", Kind: Text("name", "letters", noName), Default: "argo",
			Change: Never, Help: "Its name"},
		{Name: "draught", RocketMQ: "maxDraught", Kind: Size(KiB, GiB), Default: "1MiB", Help: "Its depth"},
	}}, {"People", []*Setting[boat]{
		{
			Name:     "watch",
			RocketMQ: "watchHours",
			Kind:     Duration(time.Minute, 7*Day, time.Hour).Or0("none"),
			Default:  "4h",
			Change:   WhileRunning,
			Help:     "Its length",
			Check: func(b *boat) *Conflict {
				if b.Watch > 0 && b.Watch < time.Duration(b.Crew)*time.Minute {
					return &Conflict{"crew", "allowed: a minute each"}
				}
				return nil
			},
		},
		{Name: "crew", RocketMQ: "crewNums", Kind: Number(1, 100), Default: "3", Change: WhileRunning,
			Help: "Its size"},
		{Name: "ports", Replaces: []string{"listenPort"},
			Kind: List("ports", "names", func(s string) error { _, err := noName(s); return err }), Help: "Calls"},
		{Name: "motor", Kind: Bool(), Default: "false", Help: "Has one"},
		{Name: "call-hours", RocketMQ: "callWhen", Kind: Text("hours", "hours of the day", ParseHours).Several(),
			Default: "04", Change: WhileRunning, Help: "When"},
		{Name: "sails", RocketMQ: "sails", Obsolete: true, Hidden: true,
			Property: func(*boat) string { return "false" }},
	}}}
}

// load parses a command line, with a configuration file of this text if it is not empty.
func load(t *testing.T, file string, args ...string) (boat, *Loader[boat], error) {
	t.Helper()
	l := &Loader[boat]{Table: boatTable(), Prefix: "BOAT", FileFlag: "config",
		Unneeded: map[string]string{"brokerRole": "all row"},
		Complete: func(*boat, func(string) bool) error { return nil }}
	var b boat
	cmd := &cobra.Command{Use: "boat", SilenceErrors: true, SilenceUsage: true}
	cmd.RunE = func(*cobra.Command, []string) error { return l.Load(&b) }
	cmd.Args = l.Args
	l.Register(cmd)
	if file != "" {
		path := filepath.Join(t.TempDir(), "boat.yaml")
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, "--config", path)
	}
	cmd.SetArgs(append([]string{}, args...))
	err := cmd.Execute()
	return b, l, err
}

func TestLoadSources(t *testing.T) {
	t.Setenv("BOAT_CREW", "7")
	t.Setenv("BOAT_WATCH", "1d12h")
	t.Setenv("BOAT_MOTOR", "")
	b, l, err := load(t, "ship-name: 007\nDRAUGHT: 64M\nports: [a:1, 3.10]\nwatch: 3h\ncall-hours: 04:00\n",
		"--watch", "2h", "--motor")
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := load(t, "", "--ports="); err != nil {
		t.Errorf("an empty list: %v", err)
	}
	if b.ShipName != "007" || b.Draught != 64*MiB || b.Crew != 7 || b.Watch != 2*time.Hour || !b.Motor ||
		!slices.Equal(b.Ports, []string{"a:1", "3.10"}) {
		t.Errorf("%+v", b)
	}
	var text strings.Builder
	if err := WriteEffective(&text, l.Effective(&b)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"crew        7         BOAT_CREW\n", "watch       2h        flag\n",
		"boat.yaml line 1\n"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("%s\nlacks %q", text.String(), want)
		}
	}
}

func TestLoadKeepsText(t *testing.T) {
	for typed, want := range map[string]string{
		"3.10": "3.10", "2026-12-24": "2026-12-24", "0x1F": "0x1F", "1e3": "1e3", "yes": "yes", "'null'": "null",
		"0o7": "0o7", "12:30:45": "12:30:45",
		"|\n  block": "block", "\u00a0a": "a", "!!str 5": "5",
	} {
		if b, _, err := load(t, "ship-name: "+typed+"\n"); err != nil || b.ShipName != want {
			t.Errorf("%s: %q, %v", typed, b.ShipName, err)
		}
	}
}

// TestLoadNumbers: numbers may be written as YAML and Go do, where nothing else is meant.
func TestLoadNumbers(t *testing.T) {
	for typed, want := range map[string]int{"0x10": 16, "1e1": 10, "75.0": 75, "0b11": 3, "010": 10, "1_0": 10} {
		if b, _, err := load(t, "crew: "+typed+"\n"); err != nil || b.Crew != want {
			t.Errorf("%s: %d, %v", typed, b.Crew, err)
		}
	}
	for typed, want := range map[string]int64{"0x100000": MiB, "1e6": 1e6, "1.5E+5": 150_000, "2e7": 2e7} {
		b, _, err := load(t, "draught: "+typed+"\nwatch: +3h\n")
		if err != nil || b.Draught != want || b.Watch != 3*time.Hour {
			t.Errorf("%s: %+v, %v", typed, b, err)
		}
	}
	for _, typed := range []string{"7.5", "0xG", "1e9"} {
		if b, _, err := load(t, "crew: "+typed+"\n"); err == nil {
			t.Errorf("%s: %d", typed, b.Crew)
		}
	}
}

// TestLoadWithoutValue: a key without a value leaves its setting at the default, or to the environment.
func TestLoadWithoutValue(t *testing.T) {
	t.Setenv("BOAT_DRAUGHT", "64M")
	want, _, err := load(t, "")
	if err != nil {
		t.Fatal(err)
	}
	for _, null := range []string{"", "~", "null"} {
		file := ""
		for _, key := range []string{"ship-name", "draught", "crew", "ports", "watch", "motor"} {
			file += key + ": " + null + "\n"
		}
		b, l, err := load(t, file)
		if err != nil || !reflect.DeepEqual(b, want) {
			t.Errorf("%q: %+v, want %+v, %v", null, b, want, err)
		}
		if lines := l.Ignored(); len(lines) != 6 || lines[2].Source.Key != "crew" || lines[2].Source.Line != 3 {
			t.Errorf("%q: reported %+v", null, lines)
		}
	}
}

func TestLoadRefusals(t *testing.T) {
	for _, tc := range []struct {
		name, file string
		args       []string
		want       []string
	}{
		{"all at once", "crew: 200\nwatch: 3x\n", []string{"--draught=1", "--boats", "4", "--motr"}, []string{
			`boat.yaml line 1: crew "200": allowed: 1 to 100`,
			`boat.yaml line 2: watch "3x" is not a duration: there is no unit "x"; allowed: 1m to 7d, or 0: none, with`,
			`--draught "1": allowed: 1KiB to 1GiB`, "there is no flag --boats; --help lists the flags\n",
			"there is no flag --motr: did you mean --motor?"}},
		{"no unit", "watch: 72\n", nil, []string{"ambiguous: write 72s, 72m, 72h or 72d"}},
		{"unknown without a value", "shipname:\n", nil, []string{"line 1: shipname: there is no such setting"}},
		{"twice", "ship-name: a\ncrew: 1\nShip-Name: b\n", nil,
			[]string{"line 3: Ship-Name: is in line 1 already, as ship-name"}},
		{"typing error", "shipname: a\n", nil,
			[]string{"line 1: shipname: there is no such setting: did you mean ship-name?"}},
		{"nested", "ship:\n  name: a\n", nil,
			[]string{"line 2: ship.name: there is no such setting: did you mean ship-name?"}},
		{"RocketMQ's name", "listenPort: 1\n", nil, []string{"RocketMQ's listenPort is ports here"}},
		{"RocketMQ's name without a counterpart", "brokerRole: SLAVE\n", nil,
			[]string{"line 1: brokerRole: there is no such setting, and none is needed: all row"}},
		{"RocketMQ's flag", "", []string{"--listenPort=1"}, []string{"RocketMQ's listenPort is --ports here"}},
		{"template", "ship-name: {{ .Name }}\n", nil, []string{"line 1: ship-name: has a value in braces"}},
		{"template in text", "ports: ${PORTS}\n", nil, []string{"ports \"${PORTS}\" contains ${"}},
		{"quotation marks", "", []string{`--ship-name="a"`}, []string{"quotation marks"}},
		{"list for one value", "crew: [1, 2]\n", nil, []string{"line 1: crew: is a list; allowed: one value"}},
		{"bad item", "ports: [a, '']\n", nil, nil}, // an empty item adds nothing
		{"list with a key", "ports:\n  - a: 1\n", nil, []string{"has an item in line 2 that is not a value"}},
		{"two documents", "crew: 1\n---\ncrew: 2\n", nil, []string{"several YAML documents"}},
		{"no YAML", "crew: [\n", nil, []string{"--config", "not valid YAML: line"}},
		{"Markdown", "```yaml\ncrew: 1\n```\n", nil, []string{"not valid YAML: line 1: "}},
		{"no blank", "crew:1\n", nil, []string{"a space after the colon"}},
		{"broker.conf", "# mine\nbrokerName = a\nwatchHours=long\n--crew=3\n", nil,
			[]string{`line 3: watchHours "long"`, "line 4: allowed: key=value"}},
		{"comment in broker.conf", "brokerName = a # mine\n", nil, []string{"a line of its own"}},
		{"conflict", "crew: 90\n", []string{"--watch=1h"},
			[]string{`--watch "1h" contradicts --crew 90: allowed: a minute each`}},
		{"conflict with a refused value", "crew: 900\n", []string{"--watch=1m"}, []string{"crew"}},
		{"conflict with a refused list", "crew: [90]\n", []string{"--watch=1m"}, []string{"crew"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			_, _, err := load(t, tc.file, tc.args...)
			if (err == nil) != (tc.want == nil) {
				t.Fatalf("error %v", err)
			}
			for _, want := range tc.want {
				if !strings.Contains(err.Error()+"\n", want) {
					t.Errorf("%s\nlacks %q", err, want)
				}
			}
			if err != nil && strings.HasPrefix(tc.name, "conflict with a refused") &&
				strings.Contains(err.Error(), "contradicts") {
				t.Errorf("%s", err)
			}
		})
	}
}

func TestLoadEnvironment(t *testing.T) {
	t.Setenv("BOAT_CREW", "many")
	if _, _, err := load(t, ""); err == nil ||
		!strings.Contains(err.Error(), `environment variable BOAT_CREW "many" is not a whole number; allowed: 1 to 100`) {
		t.Errorf("%v", err)
	}
	for _, name := range []string{"BOAT_PORT", "BOAT_SERVICE_HOST", "BOAT_SERVICE_PORT", "BOAT_SERVICE_PORT_HTTP",
		"BOAT_PORT_98_TCP_ADDR", "BOAT_HTTP_PORT"} {
		t.Setenv(name, "tcp://10.0.0.1:98")
	}
	t.Setenv("BOAT_SHIPNAME", "x")
	t.Setenv("BOAT_BIN", "x")
	t.Setenv("BOAT_WAKE_PORT", "98")
	l := &Loader[boat]{Table: boatTable(), Prefix: "BOAT", FileFlag: "config"}
	if got := l.UnknownVariables("BOAT_BIN"); !slices.Equal(got,
		[]Variable{{"BOAT_SHIPNAME", "BOAT_SHIP_NAME"}, {"BOAT_WAKE_PORT", ""}}) {
		t.Errorf("%v", got)
	}
}

func TestChange(t *testing.T) {
	table, b := boatTable(), boat{}
	table.Defaults(&b)
	for _, tc := range []struct{ name, value, property, refused string }{
		{"watchHours", "48", "48", ""}, {"watchHours", "3d", "72", ""}, {"watchHours", "0.5", "0.5", ""},
		{"callWhen", "4,16", "04;16", ""}, {"crewNums", "", "", ""}, {"crewNums", "90", "90", ""},
		{"watchHours", "soon", "", "is not a duration"}, {"watchHours", "200", "", "allowed: 1m to 7d"},
		{"brokerName", "x", "", "fixed when"}, {"maxDraught", "1", "", "restart the nodes"},
		{"sails", "true", "", "restart the nodes"},
		{"watchHour", "1", "", "no setting watchHour: did you mean watchHours?; while"},
	} {
		property, err := table.CheckChange(&b, nil, tc.name, tc.value)
		if property != tc.property || (err == nil) != (tc.refused == "") ||
			err != nil && !strings.Contains(err.Error(), tc.refused) {
			t.Errorf("%s=%s: %q, %v", tc.name, tc.value, property, err)
		}
	}
	changed := map[string]string{
		"crewNums":   "90",
		"watchHours": "x",
		"brokerName": "x",
		"callWhen":   "02;14",
		"later":      "1",
	}
	_, err := table.CheckChange(&b, changed, "watchHours", "1")
	if err == nil || !strings.Contains(err.Error(), "watchHours 1h contradicts --crew 90") {
		t.Errorf("%v", err)
	}
	now := table.Running(&b, changed)
	if now.Crew != 90 || now.Watch != b.Watch || now.ShipName != b.ShipName || now.CallHours != "02;14" || b.Crew != 3 {
		t.Errorf("%+v", now)
	}
	m := table.Properties(&b)
	if m["watchHours"] != "4" || m["maxDraught"] != "1048576" || m["sails"] != "false" || len(m) != 6 {
		t.Errorf("%v", m)
	}
}

func TestAdopt(t *testing.T) {
	newRoot := func() (*cobra.Command, *toolFlags) {
		var f toolFlags
		root := &cobra.Command{Use: "tool", SilenceErrors: true, SilenceUsage: true,
			RunE: func(*cobra.Command, []string) error { return nil }}
		group := &cobra.Command{Use: "group", Args: cobra.NoArgs, RunE: root.RunE}
		run := &cobra.Command{
			Use:     "create NAME",
			Args:    cobra.MaximumNArgs(1),
			PreRunE: func(cmd *cobra.Command, _ []string) error { return FromEnv(cmd.Flags(), "TOOL") },
			RunE:    root.RunE,
		}
		run.Flags().DurationVar(&f.wait, "wait", 0, "")
		run.Flags().IntVar(&f.queues, "queues", 0, "")
		run.Flags().Float64("rate", 0, "")
		run.Flags().Uint16("port", 0, "")
		run.Flags().BoolVar(&f.fast, "fast", false, "")
		ListVar(run.Flags(), &f.members, "members", "")
		run.Flags().StringSliceVar(&f.texts, "text", nil, "")
		SizeVar(run.Flags(), &f.size, "size", 0, "")
		group.AddCommand(run, &cobra.Command{Use: "delete", RunE: root.RunE, Args: cobra.NoArgs},
			&cobra.Command{Use: "show NAME", RunE: root.RunE, Args: cobra.ExactArgs(1)})
		root.AddCommand(group)
		Adopt(root)
		return root, &f
	}
	root, f := newRoot()
	root.SetArgs([]string{"group", "create", "--wait=1d12h", "--queues", "1_000", "--fast=yes", "--members",
		"a, b;c,", "--members=d", "--text", "a b", "--size", "1.5k"})
	if err := root.Execute(); err != nil || f.wait != 36*time.Hour || f.queues != 1000 || !f.fast ||
		!slices.Equal(f.members, []string{"a", "b", "c", "d"}) || f.size != 1536 ||
		!slices.Equal(f.texts, []string{"a b"}) {
		t.Errorf("%+v, %v", f, err)
	}
	for args, want := range map[string]string{
		"group creat x --queues 4":     `tool group has no command "creat": did you mean create?`,
		"grop":                         `tool has no command "grop": did you mean group?`,
		"group create --quues 4":       "there is no flag --quues: did you mean --queues?",
		"group create --wait 3":        `--wait "3": a number without a unit is ambiguous: write 3s, 3m, 3h or 3d`,
		"group create --queues 1.5":    `--queues "1.5" is not a whole number; allowed: a whole number`,
		"group create --rate x":        `--rate "x": allowed: a number`,
		"group create --port 70000":    `--port "70000": allowed: a whole number from 0 on`,
		"group create --size much":     `--size "much" is not a size; allowed: a number in bytes or with KiB`,
		"group create --fast=perhaps":  `--fast "perhaps" is neither true nor false`,
		"group create --queues":        "--queues needs a value",
		"group create a b":             `tool group create takes NAME, and got "a b"`,
		"group show":                   "tool group show needs NAME; see tool group show --help",
		"group delete a":               `tool group delete takes no argument, only flags: "a"`,
		"group create -x":              "there is no flag -x",
		"group remove --no-such-thing": `tool group has no command "remove"; it has create, delete, show`,
	} {
		root, _ := newRoot()
		root.SetArgs(strings.Fields(args))
		if err := root.Execute(); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v, want %s", args, err, want)
		}
	}
	t.Setenv("TOOL_WAIT", "soon")
	t.Setenv("TOOL_QUEUES", "x")
	root, _ = newRoot()
	root.SetArgs([]string{"group", "create"})
	if err := root.Execute(); err == nil || !strings.Contains(err.Error(), `environment variable TOOL_WAIT "soon"`) ||
		!strings.Contains(err.Error(), "TOOL_QUEUES") {
		t.Errorf("%v", err)
	}
}

type toolFlags struct {
	wait    time.Duration
	queues  int
	fast    bool
	members []string
	texts   []string
	size    int64
}
