package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A verdict is also the extension of the file that keeps the output of the tests.
type verdict string

const (
	caught   verdict = "caught"
	survived verdict = "survived"
	invalid  verdict = "invalid" // The patched package does not compile.
)

var verdicts = []verdict{caught, survived, invalid}

// tryAll prints the verdict of each patch in a folder, and then the counts.
func tryAll(folder string, out io.Writer) error {
	patches, err := filepath.Glob(filepath.Join(folder, "*.patch"))
	if err != nil {
		return err
	}
	if len(patches) == 0 {
		return fmt.Errorf("%s has no patches", folder)
	}
	counts := map[verdict]int{}
	for _, patch := range patches {
		text, err := os.ReadFile(patch)
		if err != nil {
			return err
		}
		description, _, _ := strings.Cut(string(text), "\n")
		path, _, _ := strings.Cut(description, ":")
		v, err := verdictOf(patch, path)
		if err != nil {
			return fmt.Errorf("%s: %w", patch, err)
		}
		counts[v]++
		fmt.Fprintf(out, "%s %-8s %s\n", filepath.Base(patch), v, description)
	}
	_, err = fmt.Fprintf(out, "%d caught, %d survived, %d invalid\n", counts[caught], counts[survived], counts[invalid])
	return err
}

// verdictOf runs the tests, unless an earlier run has left a verdict.
func verdictOf(patch, path string) (verdict, error) {
	name := strings.TrimSuffix(patch, "patch")
	for _, v := range verdicts {
		if _, err := os.Stat(name + string(v)); err == nil {
			return v, nil
		}
	}
	v, output, err := try(patch, path)
	if err != nil {
		return "", err
	}
	return v, os.WriteFile(name+string(v), output, 0o644)
}

// try runs the tests of the package with a patched copy of the file at path. It leaves the work tree unchanged.
func try(patch, path string) (verdict, []byte, error) {
	scratch, err := os.MkdirTemp("", "mutant")
	if err != nil {
		return "", nil, err
	}
	defer os.RemoveAll(scratch)
	overlay, err := writeOverlay(scratch, patch, path)
	if err != nil {
		return "", nil, err
	}
	test := exec.Command("go", "test", "-count=1", "-failfast", "-vet=off", "-timeout=3m", "-overlay", overlay,
		"./"+filepath.Dir(path))
	// Tests that crash leave their files behind.
	test.Env = append(os.Environ(), "TEST_LAYER=ci", "TMPDIR="+scratch)
	output, err := test.CombinedOutput()
	switch {
	case err == nil:
		return survived, output, nil
	case bytes.Contains(output, []byte("[build failed]")):
		return invalid, output, nil
	case bytes.Contains(output, []byte("\nFAIL\t")) && !bytes.Contains(output, []byte("[setup failed]")):
		return caught, output, nil
	}
	return "", nil, fmt.Errorf("go test: %w\n%s", err, output)
}

// writeOverlay returns the file that makes "go test" take the patched copy.
func writeOverlay(scratch, patch, path string) (string, error) {
	patched, overlay := filepath.Join(scratch, "patched"), filepath.Join(scratch, "overlay.json")
	if output, err := exec.Command("patch", "--batch", "-o", patched, "-i", patch, path).CombinedOutput(); err != nil {
		return "", fmt.Errorf("patch: %w\n%s", err, output)
	}
	text, err := json.Marshal(map[string]map[string]string{"Replace": {path: patched}})
	return overlay, errors.Join(err, os.WriteFile(overlay, text, 0o644))
}
