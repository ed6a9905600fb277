package membership

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestSurplus(t *testing.T) {
	nodes := []string{"my-mq-0", "my-mq-2", "my-mq-3", "my-mq-10", "other-7", "my-mq-x", "7", "my-mq--4"}
	for text, want := range map[string][]string{
		"3":             {"my-mq-3", "my-mq-10"},
		"\ufeff 4 \r\n": {"my-mq-10"},
		"":              nil,
		"0":             nil,
		"-1":            nil,
		"3 nodes":       nil,
	} {
		path := filepath.Join(t.TempDir(), "size")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		surplus, err := SizeFile(path).Surplus("my-mq-1")
		got := slices.DeleteFunc(slices.Clone(nodes), func(id string) bool { return !surplus(id) })
		if !slices.Equal(got, want) || (err == nil) != (want != nil) {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
}
