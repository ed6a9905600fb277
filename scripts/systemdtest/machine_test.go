//go:build linux

// Package systemdtest has only tests. They use the deb as an operator does, in a container that runs systemd.
// scripts/test-systemd prepares and runs them.
package systemdtest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

var (
	system = flag.String("system", "", "folder of debootstrap with systemd and dbus")
	deb    = flag.String("deb", "", "the package to test")
	oldDeb = flag.String("old-deb", "", "the package of 0.5")
)

const (
	// patience ends a command or a wait that would never end.
	patience = 2 * time.Minute

	installNew = "dpkg --force-confold -i /root/new.deb"
	installOld = "dpkg --force-confold -i /root/old.deb"
)

// machine is a booted copy of the system, without a network beyond its own loopback interface.
type machine struct {
	*testing.T
	root    string
	initPID string
}

// boot must not run in parallel, because all containers use the control group of the test.
func boot(t *testing.T) *machine {
	if *system == "" {
		t.Skip("it needs root and a container; scripts/test-systemd runs it")
	}
	m := &machine{T: t, root: filepath.Join(t.TempDir(), "machine")}
	m.copyIn(*system, "")
	m.copyIn(*deb, "root/new.deb")
	m.copyIn(*oldDeb, "root/old.deb")
	container := exec.Command("systemd-nspawn", "--boot", "--private-network", "--register=no", "--keep-unit",
		"--link-journal=no", "--console=passive", "--quiet", "--directory", m.root)
	container.Stderr = t.Output()
	container.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	m.must(container.Start())
	t.Cleanup(func() {
		if t.Failed() && m.initPID != "" {
			journal, _ := m.try("journalctl --lines 60")
			t.Log(journal)
		}
		_ = container.Process.Signal(syscall.SIGTERM) // It shuts the machine down, unless that has already ended.
		_ = container.Wait()
	})
	m.eventually("the container's systemd", func() bool { return m.findInit(container.Process.Pid) })
	m.await("systemctl is-active multi-user.target")
	return m
}

// findInit accepts only the container's systemd, so that no command runs outside the container.
func (m *machine) findInit(containerPID int) bool {
	pid, _ := exec.Command("pgrep", "--parent", fmt.Sprint(containerPID), "--exact", "systemd").Output()
	m.initPID = strings.TrimSpace(string(pid))
	return m.initPID != ""
}

func (m *machine) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m *machine) copyIn(source, path string) {
	m.Helper()
	output, err := exec.Command("cp", "-a", source, filepath.Join(m.root, path)).CombinedOutput()
	if err != nil {
		m.Fatalf("%v: %s", err, output)
	}
}

func (m *machine) write(path string, lines ...string) {
	m.Helper()
	path = filepath.Join(m.root, path)
	m.must(os.MkdirAll(filepath.Dir(path), 0o755))
	m.must(os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o644))
}

// writeUnit writes a unit or a drop-in file.
func (m *machine) writeUnit(name string, lines ...string) {
	m.Helper()
	m.write("/etc/systemd/system/"+name, lines...)
	m.run("systemctl daemon-reload")
}

// try runs a shell command as the machine's root.
func (m *machine) try(command string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", "--all", "--target", m.initPID, "bash", "-eo", "pipefail", "-c", command)
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin", "HOME=/root"}
	cmd.WaitDelay = 5 * time.Second
	output, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		m.Errorf("%s has not ended within %v", command, patience)
	}
	return string(output), err
}

// run wants a command to succeed, and to print some texts.
func (m *machine) run(command string, texts ...string) string {
	m.Helper()
	output, err := m.try(command)
	if err != nil {
		m.Fatalf("%s: %v\n%s", command, err, output)
	}
	for _, text := range texts {
		if !strings.Contains(output, text) {
			m.Fatalf("%s has not printed %q:\n%s", command, text, output)
		}
	}
	return output
}

func (m *machine) fails(command string) {
	m.Helper()
	if output, err := m.try(command); err == nil {
		m.Fatalf("%s has succeeded:\n%s", command, output)
	}
}

// await repeats a command until it succeeds.
func (m *machine) await(command string) {
	m.Helper()
	m.eventually(command, func() bool {
		_, err := m.try(command)
		return err == nil
	})
}

func (m *machine) eventually(what string, holds func() bool) {
	m.Helper()
	for began := time.Now(); !holds(); time.Sleep(200 * time.Millisecond) {
		if time.Since(began) > patience {
			m.Fatalf("not within %v: %s", patience, what)
		}
	}
}

// refuses wants a restart that fails, names the reason, and is not repeated.
func (m *machine) refuses(unit, reason string) {
	m.Helper()
	m.fails("systemctl restart " + unit)
	m.run("systemctl show -p ActiveState,ExecMainStatus,StatusText "+unit, "ActiveState=failed", "Status=78", reason)
}

// recovers wants a restart that fails and names the reason, and a unit that starts by itself after a repair.
func (m *machine) recovers(unit, reason, repair string) {
	m.Helper()
	m.fails("systemctl restart " + unit)
	m.await(fmt.Sprintf("systemctl show -p StatusText %s | grep -F -- %q", unit, reason))
	m.run(repair)
	m.await("systemctl is-active " + unit)
}
