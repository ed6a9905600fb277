package applytool

import (
	"bytes"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"raftmq/transport/api"
)

func mustParse(t testing.TB, text string) *file {
	t.Helper()
	f, err := parse("f", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func valuesOf[T any](s section[T]) (list []T) {
	for _, e := range s {
		list = append(list, e.value)
	}
	return list
}

// stateOf is a cluster that matches a file.
func stateOf(f *file) *state {
	s := &state{placement: &api.Placement{}, topics: valuesOf(f.topics), groups: valuesOf(f.groups),
		quotas: valuesOf(f.quotas), permissions: valuesOf(f.permissions), users: map[string]bool{}}
	for _, p := range s.permissions {
		s.users[p.User] = true
	}
	return s
}

func exported(t testing.TB, s *state) string {
	var b bytes.Buffer
	if err := s.write(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func everyKey(t testing.TB) string {
	text, err := os.ReadFile("testdata/every-key.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestEverySettingHasAKey fails when a quota or a permission gains a setting that a file would lose. Package settings
// has that test for topics and consumer groups.
func TestEverySettingHasAKey(t *testing.T) {
	s := stateOf(mustParse(t, everyKey(t)))
	if got := exported(t, s); got != everyKey(t) {
		t.Errorf("the export differs from the file:\n%s", got)
	}
	checkAllVary(t, quotas, s.quotas)
	checkAllVary(t, permissions, s.permissions)
}

func checkAllVary[T any](t *testing.T, k *kind[T], list []T) {
	fresh, _ := k.fresh("fresh")
	for _, f := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		of := func(v T) any { return reflect.ValueOf(v).FieldByIndex(f.Index).Interface() }
		if !slices.ContainsFunc(list, func(v T) bool { return !reflect.DeepEqual(of(v), of(fresh)) }) {
			t.Errorf("no %s of the file sets %s", k.noun, f.Name)
		}
	}
}

func TestErrorsNameLineAndValue(t *testing.T) {
	for text, want := range map[string]string{
		"# nothing":                    "f:1: the file is empty",
		"topic:\n  a: {}":              `f:1: the file has the unknown key "topic"; did you mean topics?`,
		"topics:\n  a:\n    queus: 1":  `f:3: topic a has the unknown key "queus"; did you mean queues? allowed: queues,`,
		"topics:\n  a:\n  b:\n  a:":    "f:4: topics: a is given twice, first in line 2",
		"topics: {}\n---\ntopics: {}":  "f:3: section topics is given twice",
		"topics:\n  a: {queues: many}": `f:2: topic a: queues is "many": allowed: a whole number from 0 to 65535`,
		"topics:\n  a: {queues: [1]}":  "f:2: topic a: queues has a list; allowed: a single value",
		"topics:\n  a: {queues:4}":     `unknown key "queues:4"`,
		"topics:\n  - a":               "f:2: topics has a list",
		"topics:\n  a.b:":              `f:2: topic "a.b": allowed in a name`,
		"topics:\n  TBW102:":           "belongs to the broker",
		"topics:\n\ta:":                "f:2: this is not YAML",
		"topics: &a {<<: *a}":          "contains itself",
		"quotas:\n  a:":                "f:2: quota a has no limit",
		"quotas:\n  *: {}":             "in quotes",

		"topics:\n  a: {retention: 5}":                  `retention is "5": a number without a unit`,
		"topics:\n  a: {queues: 1, read-queue-nums: 2}": "read-queue-nums contradicts queues",
		"groups:\n  g:\n    modes:\n      a: push":      `f:4: group g: modes is "a=push": allowed: pop, pull`,

		"permissions:\n  u:\n  - {topic: a}":                                        "f:3: a permission of u needs",
		"permissions:\n  u:\n  - {topic: a, allow: write}":                          `action "write": allowed:`,
		"permissions:\n  u:\n  - {topic: a, allow: []}":                             "no action",
		"permissions:\n  u:\n  - {topic: a, allow: pub, source: []}":                "at least one address",
		"permissions:\n  u:\n  - {topic: a, allow: pub}\n  - {topic: a, deny: sub}": "f:4: permission u Topic:a is given",
	} {
		if _, err := parse("f", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

func TestPlans(t *testing.T) {
	s := stateOf(mustParse(t, `
topics: {a: {retention: 1h}, b: , "%DLQ%g": {retention: 1d}}
groups: {g: {modes: {a: pop}}}
quotas: {q*: {max-queues: 9}}
permissions: {u: [{topic: a, allow: pub}, {topic: a, allow: sub, default: true}]}`))
	for _, tc := range []struct {
		file  string
		prune bool
		want  string
	}{
		{"topics: {a: {retention: 60m}}", false, "[] 1 1"},
		{"topics:\ngroups:", true, "[] 0 0"},
		{"topics: {}", true, "[- topic a - topic b] 0 0"},
		{"topics: {a: &x {queues: 2}, 007: {<<: *x, perm: R}}", false,
			"[~ topic a: queues 8 -> 2, retention 1h -> off + topic 007: queues 2, perm r] 0 1"},
		{"groups: {g: }", false, "[~ group g: modes a=pop -> a=pull] 0 0"},
		{"permissions: {u: [{topic: a, allow: [SUB], default: yes}]}", true, "[- permission u Topic:a] 1 0 keeps 1"},
		{"groups: {g: {modes: {c: pop}}}", false, "f:1: group g has a mode for topic c"},
		{"permissions: {v: [{topic: a, allow: pub}]}", false, "f:1: user v does not exist"},
		{"topics: {q1: , q2: }", false, "the topics of quota q* have 16; allowed: 9"},
	} {
		f := mustParse(t, tc.file)
		p := newPlan(f, s, tc.prune)
		got := fmt.Sprintf("%v %d %d keeps %d %v", p.Changes, p.Unchanged, p.Unlisted, len(p.permissions.keep), f.err())
		if !strings.Contains(got, tc.want) {
			t.Errorf("%s: %s, want %s", tc.file, got, tc.want)
		}
	}
}

// FuzzParse checks that the export of whatever a file makes is read again, and changes nothing.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{everyKey(f), "", "topics: &a {<<: [*a, *a]}", `{"topics": {"null": {"queues": 1}}}`,
		"groups: {g: {retry-delays: '1s, 2s'}}\n---\n", "permissions: {u: [{resource: 'Topic:*', deny: all}]}"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		first, err := parse("f", text)
		if err != nil {
			return
		}
		s := stateOf(first)
		if p := newPlan(mustParse(t, exported(t, s)), s, true); len(p.Changes) > 0 {
			t.Errorf("%v after the export\n%s", p.Changes, exported(t, s))
		}
	})
}

func TestChangesThatWouldHideMessagesOrWidenRightsAreRefused(t *testing.T) {
	const denial = "permissions:\n  u:\n  - {topic: a, deny: sub, default: true}\n"
	for _, c := range []struct{ have, want, says string }{
		{"topics: {a: {}}", "topics: {a: {write-queue-nums: 16}}", "only 8 of its 16 queues"},
		{"topics: {a: {write-queue-nums: 16}}", "topics: {a: {write-queue-nums: 16, perm: r}}", "[]"},
		{denial + "  - {topic: a, allow: pub}", denial, "would lift its default denial"},
	} {
		f := mustParse(t, c.want)
		if newPlan(f, stateOf(mustParse(t, c.have)), true); !strings.Contains(fmt.Sprint(f.problems), c.says) {
			t.Errorf("%s: %v", c.want, f.problems)
		}
	}
}

// TestRefusalsOfTheServerNameTheirLine: one that is lost would let the command report a change that was not made.
func TestRefusalsOfTheServerNameTheirLine(t *testing.T) {
	const text = "topics:\n  a:\n    retention: 1h\ngroups:\n  a:\n    modes: {a: pop}\n"
	for refusal, want := range map[api.CatalogRefusal]string{
		{Topic: "a", Reason: "no"}:                   "f:2: topic a: no",
		{Topic: "a", Key: "retention", Reason: "no"}: `f:3: topic a: retention is "1h": no`,
		{Topic: "b", Reason: "no"}:                   "f: topic b is not in the file, and cannot be deleted: no",
		{Group: "a", Reason: "no"}:                   "f:5: group a: no",
		{Group: "a", Key: "modes", Reason: "no"}:     `f:6: group a: modes is "a=pop": no`,
		{Group: "b", Reason: "no"}:                   "f: group b is not in the file, and cannot be deleted: no",
	} {
		f := mustParse(t, text)
		if f.refused([]api.CatalogRefusal{refusal}); fmt.Sprint(f.err()) != want {
			t.Errorf("%+v: %v, want %s", refusal, f.err(), want)
		}
	}
}
