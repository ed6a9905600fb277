package setting

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"
)

func TestYAMLSyntax(t *testing.T) {
	for text, want := range map[string]string{
		"%a: 1":        "^1 [a-z]",
		"a:\n  *: 1":   "^2 .*in quotes$",
		"a:\n\n\tb: 1": "^3 .*indent with spaces",
		"a: \xe4 b":    "^1 .*save the file as UTF-8$",
	} {
		line, reason, advice := YAMLSyntax(yaml.Unmarshal([]byte(text), new(yaml.Node)))
		got := fmt.Sprint(line, " ", reason, advice)
		if !regexp.MustCompile(want).MatchString(got) || strings.Contains(reason, ":") {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

func TestCobrasCountErrors(t *testing.T) {
	cmd, two := &cobra.Command{Use: "tool"}, []string{"a", "b"}
	for _, check := range []cobra.PositionalArgs{cobra.NoArgs, cobra.ExactArgs(1), cobra.MinimumNArgs(3),
		cobra.MaximumNArgs(1), cobra.RangeArgs(0, 1)} {
		if err := check(cmd, two); !cobrasCountError.MatchString(err.Error()) {
			t.Errorf("cobra now says: %v", err)
		}
	}
	if cobrasCountError.MatchString("requires a name") {
		t.Error("a command's own error is taken for cobra's")
	}
}
