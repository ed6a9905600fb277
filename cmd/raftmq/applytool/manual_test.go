package applytool

import (
	"os"
	"strings"
	"testing"
)

func TestManualListsAllKeys(t *testing.T) {
	page, err := os.ReadFile("../../../docs/operations/apply.md")
	if err != nil {
		t.Fatal(err)
	}
	checkKeysAreListed(t, string(page), topics)
	checkKeysAreListed(t, string(page), groups)
	checkKeysAreListed(t, string(page), quotas)
	checkKeysAreListed(t, string(page), permissions)
}

func checkKeysAreListed[T any](t *testing.T, page string, k *kind[T]) {
	t.Helper()
	_, section, _ := strings.Cut(page, "\n### `"+k.section+"`\n")
	section, _, _ = strings.Cut(section, "\n##")
	for _, field := range k.fields {
		if !strings.Contains(section, "`"+field.Key+"`") {
			t.Errorf("docs/operations/apply.md does not list the key %s under %s", field.Key, k.section)
		}
	}
}
