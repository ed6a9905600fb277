package console

import (
	"encoding/json"
	"slices"
	"testing"
)

// setting is an item of /v1/topic-settings or /v1/group-settings.
type setting struct{ Name, Example, Default, Value string }

// TestSettingsForms enters every setting that the node describes: at creation, and again in a change.
func TestSettingsForms(t *testing.T) {
	t.Parallel()
	s := startSite(t, 1, "--bucket", t.TempDir())
	s.run("", "config set tiered-storage true")
	b := openTab(t, consoleOf(s.Node("n1")))
	s.run("", "topic create orders --queues 2 --message-type fifo")
	s.run("a\nb\n", "produce --topic orders")
	for _, form := range []struct {
		kind, button string
		later        []string // These exclude a setting that the creation gives.
	}{
		{"topic", "Create topic", []string{"readQueues", "writeQueues"}},
		{"group", "Create consumer group", []string{"retryPolicy"}},
	} {
		created, changed := map[string]string{}, map[string]string{}
		for _, each := range s.settings(form.kind, "") {
			switch {
			case each.Name == "on": // It is offered only with several broker groups, whose test enters it.
			case slices.Contains(form.later, each.Name):
				changed[each.Name] = each.Example
			case each.Default == "" || each.Name == "queues" || each.Name == "retryDelays":
				created[each.Name] = each.Example
			default:
				created[each.Name] = each.Example
				changed[each.Name] = each.Default
			}
		}
		b.visit(form.kind + "s")
		b.open(form.button)
		b.enter(form.kind, "full")
		b.fill(created)
		b.press("Create", "full was created")
		s.hasSettings(form.kind, "full", created)

		b.visit(form.kind + "s/full")
		b.open("Change")
		b.picture("settings-of-" + form.kind)
		b.fill(changed)
		b.press("Save", "full was changed")
		s.hasSettings(form.kind, "full", changed)
	}

	s.run("", "topic set full --keep-unread=true")
	b.visit("topics/full", "Tiered storage", "In the bucket", "Keep unread")
	b.visit("", "The disks last without the bucket")
	s.run("", "config set tiered-storage false --yes")
	b.visit("topics/orders")
	b.open("Change")
	b.enter("retention", "7d")
	b.press("Save", `retention "7d"`, "file-reserved-time (3d)")
	b.fill(map[string]string{"retention": "2d", "queues": "3"})
	b.press("Save", "keys move to other queues", "Save again")
	s.hasSettings("topic", "orders", map[string]string{"queues": "2"})
	b.press("Save", "orders was changed", "frees no disk")
	s.hasSettings("topic", "orders", map[string]string{"queues": "3", "retention": "2d"})
}

func (s *site) settings(kind, name string) []setting {
	s.t.Helper()
	var list struct{ Items []setting }
	_, text := s.call("/v1/"+kind+"-settings?"+kind+"="+name, "")
	if err := json.Unmarshal([]byte(text), &list); err != nil || len(list.Items) == 0 {
		s.t.Fatalf("%s: %v", text, err)
	}
	return list.Items
}

func (s *site) hasSettings(kind, name string, want map[string]string) {
	s.t.Helper()
	for _, each := range s.settings(kind, name) {
		if value, given := want[each.Name]; given && each.Value != value {
			s.t.Errorf("%s %s: %s is %q, want %q", kind, name, each.Name, each.Value, value)
		}
	}
}

// fill opens all settings of a form, and changes some of them.
func (b *tab) fill(values map[string]string) {
	b.t.Helper()
	b.press("More settings")
	for name, value := range values {
		b.focus(name)
		if kind, _ := b.eval("document.activeElement.type"); kind == "checkbox" {
			b.keys(" ")
		} else {
			b.set(name, value)
		}
	}
}
