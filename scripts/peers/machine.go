package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

const (
	firstPort = 19760
	lastPort  = 32767 // Linux gives higher ports to outgoing connections.
	// isolatedVariable is set in the environment once the command has a network of its own.
	isolatedVariable = "PEERS_ISOLATED"
)

// machine is what all systems of a run share.
type machine struct {
	options
	dir      string
	disk     disk
	cgroup   string // that limits the disk; "" if none does
	nextPort int
	clients  map[string]*javaClient // by class
	warmJava bool                   // RocketMQ's Java client has had its warm-up
}

func isolated() bool { return os.Getenv(isolatedVariable) != "" }

// isolate runs the command again in a network namespace of its own, where all ports are free and closed to other
// processes. It returns only an error.
func isolate() error {
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		return err
	}
	args := append([]string{unshare, "--net", "sh", "-c", `ip link set lo up && exec "$@"`, "sh"}, os.Args...)
	return syscall.Exec(unshare, args, append(os.Environ(), isolatedVariable+"=1"))
}

func newMachine(o options) (m *machine, err error) {
	m = &machine{options: o, nextPort: firstPort, clients: map[string]*javaClient{}}
	if m.dir, err = os.MkdirTemp("", "peers-"); err != nil {
		return nil, err
	}
	if m.disk, err = diskOf(m.dir); err == nil && o.diskLimit > 0 {
		m.cgroup, err = m.disk.limit(filepath.Base(m.dir), o.diskLimit*1e6)
	}
	if err != nil {
		return nil, errors.Join(err, m.close())
	}
	return m, nil
}

// close is called when all clusters have stopped.
func (m *machine) close() error {
	for _, c := range m.clients {
		c.close()
	}
	err := os.RemoveAll(m.dir)
	if m.cgroup != "" {
		err = errors.Join(err, os.Remove(m.cgroup))
	}
	return err
}

// ports reserves n ports in a row, and returns the first.
func (m *machine) ports(n int) int {
	if m.nextPort+n > lastPort && len(m.workloads) > 0 { // The clusters that had the first ports have stopped.
		m.nextPort = firstPort
	}
	m.nextPort += n
	return m.nextPort - n
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }
