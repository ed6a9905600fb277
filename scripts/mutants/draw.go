package main

import (
	"bytes"
	"errors"
	"fmt"
	"go/build"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
)

// draw writes the patches of random mutations. With the same source and seed, a higher count adds further patches.
// If since names a commit, only the lines that have changed since that commit are drawn.
func draw(packages []string, since string, seed uint64, count int, folder string) error {
	all, err := mutationsOfPackages(packages)
	if err == nil && since != "" {
		all, err = onlyChanged(all, since)
	}
	if err != nil {
		return err
	}
	if count > len(all) {
		return fmt.Errorf("the count is %d, but there are only %d mutations", count, len(all))
	}
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	for i, drawn := range rand.New(rand.NewPCG(seed, 0)).Perm(len(all))[:count] {
		patch, err := patchOf(all[drawn])
		if err != nil {
			return err
		}
		if err := writePatch(filepath.Join(folder, fmt.Sprintf("%03d.patch", i+1)), patch); err != nil {
			return err
		}
	}
	return nil
}

// mutationsOfPackages leaves out tests, and the files for other systems.
func mutationsOfPackages(packages []string) ([]mutation, error) {
	var all []mutation
	for _, folder := range packages {
		pkg, err := build.ImportDir(folder, 0)
		if err != nil {
			return nil, err
		}
		for _, name := range pkg.GoFiles {
			path := filepath.Join(folder, name)
			source, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			found, err := mutationsOf(path, source)
			if err != nil {
				return nil, err
			}
			all = append(all, found...)
		}
	}
	return all, nil
}

// patchOf returns a patch for "git apply", whose first line describes the mutation.
func patchOf(m mutation) ([]byte, error) {
	source, err := os.ReadFile(m.path)
	if err != nil {
		return nil, err
	}
	diff := exec.Command("diff", "-u", "--label", "a/"+m.path, "--label", "b/"+m.path, m.path, "-")
	diff.Stdin = bytes.NewReader(m.applyTo(source))
	hunks, err := diff.Output()
	if exit := new(exec.ExitError); !errors.As(err, &exit) || exit.ExitCode() != 1 { // Status 1 means "different".
		return nil, errors.Join(fmt.Errorf("diff has made no patch for %s:%d", m.path, m.line), err)
	}
	return fmt.Appendf(nil, "%s:%d: %s\n%s", m.path, m.line, m.kind, hunks), nil
}

// writePatch does not replace another patch, because that patch's verdict would then stand for the wrong bug.
func writePatch(path string, patch []byte) error {
	if old, err := os.ReadFile(path); err == nil && !bytes.Equal(old, patch) {
		return fmt.Errorf("%s is from another seed or source: use a new folder", path)
	}
	return os.WriteFile(path, patch, 0o644)
}
