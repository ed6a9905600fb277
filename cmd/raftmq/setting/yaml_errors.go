package setting

import (
	"fmt"
	"strings"
)

// The YAML library has no types for errors of syntax. These are parts of its texts, and TestYAMLSyntax provokes each.
const (
	yamlPrefix      = "yaml: "
	yamlLine        = "line %d:" // It is missing for the first line.
	yamlBadAlias    = "alphabetic or numeric"
	yamlBadStart    = "cannot start any token"
	yamlBadEncoding = "UTF-8"
)

// YAMLSyntax takes an error of the YAML library apart. advice is empty, or begins with a semicolon.
func YAMLSyntax(err error) (line int, reason, advice string) {
	line, reason = 1, strings.TrimPrefix(err.Error(), yamlPrefix)
	if _, err := fmt.Sscanf(reason, yamlLine, &line); err == nil {
		_, reason, _ = strings.Cut(reason, ": ")
	}
	switch {
	case strings.Contains(reason, yamlBadAlias), strings.Contains(reason, yamlBadStart):
		advice = "; indent with spaces, and put a name that begins with * or % in quotes"
	case strings.Contains(reason, yamlBadEncoding):
		advice = "; save the file as UTF-8"
	}
	return line, reason, advice
}
