package processtest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// standIns take the place of what the manual runs on other machines. Each machine is a folder, and its service a
// process.
var standIns = map[string]string{
	"raftmq": `exec "$BINARY" "$@"`,
	"chown":  ``,
	"scp":    `exec cp "${@/#root@/$MACHINES/}"`,
	"ssh":    `cd "$MACHINES/${1#root@}:" && shift && exec "$@"`,
	"systemctl": `if [ -f pid ]; then kill "$(cat pid)"; flock log true; rm pid; fi
if [ "$1" = stop ]; then exit; fi
exec 9>>log && flock 9
env -u RAFTMQ_NAME_SERVERS -u RAFTMQ_TLS_CA -u RAFTMQ_CREDENTIALS -u RAFTMQ_QUIET_FOR -u RAFTMQ_CLIENTS_ASK_EVERY \
  "$BINARY" server --config etc/raftmq/raftmq.yaml >&9 2>&9 </dev/null &
echo $! >pid`,
	// A pause of the manual ends when each node has read the files that were copied.
	"sleep": `for m in "$MACHINES"/*; do
  until [ "$(grep -c 'security folder changed' "$m/log")" -gt "$(cat "$m/changes" 2>/dev/null || echo 0)" ]; do
    /bin/sleep 0.1
  done
  grep -c 'security folder changed' "$m/log" >"$m/changes"
done`,
}

// manual is an operator's shell with three machines.
type manual struct {
	t    *testing.T
	dir  string
	port int
}

func newManual(t *testing.T) *manual {
	t.Parallel()
	m := &manual{t: t, dir: t.TempDir(), port: freePorts(t, 8)}
	for name, text := range standIns {
		m.add("bin/"+name, "#!/bin/bash\n"+text+"\n")
	}
	m.add("exports", "")
	for n := 1; n <= 3; n++ {
		m.add(m.machine(n)+"/etc/raftmq/raftmq.yaml", m.settings(n)+fmt.Sprintf(`bootstrap-expect: 3
join: [127.0.0.1:%[1]d, 127.0.0.2:%[1]d, 127.0.0.3:%[1]d]
`, m.port+2))
	}
	t.Cleanup(func() {
		for n := 1; n <= 6; n++ { // A test may add three machines.
			text, _ := os.ReadFile(filepath.Join(m.dir, m.machine(n), "pid"))
			if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
				_ = syscall.Kill(pid, syscall.SIGKILL)
				_ = exec.Command("flock", filepath.Join(m.dir, m.machine(n), "log"), "true").Run() // until it has ended
			}
			if log, _ := os.ReadFile(filepath.Join(m.dir, m.machine(n), "log")); t.Failed() && log != nil {
				t.Logf("n%d:\n%s", n, tail(string(log)))
			}
		}
	})
	return m
}

// settings are those of a node that do not say which cluster it belongs to.
func (m *manual) settings(n int) string {
	return fmt.Sprintf(`node-id: n%d
data-dir: data
client-address: 127.0.0.%[1]d:%[2]d
raft-address: 127.0.0.%[1]d:%[3]d
gossip-address: 127.0.0.%[1]d:%[4]d
http-address: 127.0.0.%[1]d:%[5]d
raft-heartbeat-timeout: 3s
raft-election-timeout: 3s
disk-stall-timeout: 5m
`, n, m.port, m.port+1, m.port+2, m.port+3)
}

func (m *manual) machine(n int) string { return fmt.Sprintf("machines/127.0.0.%d:", n) }

// add appends text to a file. No process is started meanwhile: it would keep a script open for writing.
func (m *manual) add(name, text string) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	path := filepath.Join(m.dir, name)
	before, _ := os.ReadFile(path)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		m.t.Fatal(err)
	}
	if err := os.WriteFile(path, append(before, text...), 0o700); err != nil {
		m.t.Fatal(err)
	}
}

// try runs commands, with the manual's addresses changed to the test's. What they export stays.
func (m *manual) try(commands string) (string, error) {
	commands = strings.NewReplacer("10.0.0.", "127.0.0.", ":9876", fmt.Sprint(":", m.port),
		":9878", fmt.Sprint(":", m.port+2), ":9879", fmt.Sprint(":", m.port+3)).Replace(commands)
	ctx, cancel := context.WithTimeout(m.t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c",
		". ./exports\n"+commands+"\nexport -p | grep RAFTMQ_ >exports")
	binary, _ := os.Executable()
	cmd.Dir, cmd.WaitDelay = m.dir, time.Second
	cmd.Env = append(processEnv(), "PATH="+m.dir+"/bin:"+os.Getenv("PATH"), "BINARY="+binary,
		"MACHINES="+m.dir+"/machines", "RAFTMQ_QUIET_FOR=1s", "RAFTMQ_CLIENTS_ASK_EVERY=100ms", "no_proxy=*")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// run is try for commands that must succeed, also at nodes that stand still for some seconds.
func (m *manual) run(commands string) string {
	m.t.Helper()
	out, err := m.try("export RAFTMQ_TIMEOUT=3m\n" + commands + "\nunset RAFTMQ_TIMEOUT")
	if err != nil {
		m.t.Fatalf("%s\n%v: %s", commands, err, out)
	}
	return out
}

func (m *manual) fails(commands, says string) {
	m.t.Helper()
	if out, err := m.try(commands); err == nil || !strings.Contains(out, says) {
		m.t.Errorf("%s\nwant a failure with %q, got %v: %s", commands, says, err, out)
	}
}

// blocks returns the blocks of code under a heading of a page, each with its language in the first line. It leaves
// out the blocks of the language "text", which show output.
func (m *manual) blocks(page, heading string) (blocks []string) {
	text, err := os.ReadFile("../../../docs/" + page)
	_, section, found := strings.Cut(string(text), "# "+heading+"\n")
	if err != nil || !found {
		m.t.Fatalf("%s has no heading %q: %v", page, heading, err)
	}
	section, _, _ = strings.Cut(section, "\n##")
	for _, block := range regexp.MustCompile("(?s)```(.*?)```").FindAllStringSubmatch(section, -1) {
		if strings.HasPrefix(block[1], "text\n") {
			continue
		}
		blocks = append(blocks, strings.ReplaceAll(block[1], "\n   ", "\n"))
	}
	return blocks
}

// follow runs blocks of commands, and adds blocks of settings to those of each node.
func (m *manual) follow(blocks ...string) {
	m.t.Helper()
	for _, block := range blocks {
		settings, ok := strings.CutPrefix(block, "yaml")
		if !ok {
			m.run(block)
			continue
		}
		for n := 1; n <= 3; n++ {
			root := filepath.Join(m.dir, m.machine(n))
			m.add(m.machine(n)+"/etc/raftmq/raftmq.yaml", strings.ReplaceAll(settings, " /etc", " "+root+"/etc"))
		}
	}
}

// TestManualOfANewCluster follows the pages on security and access control, up to a stolen folder, of which nothing
// works in the end.
func TestManualOfANewCluster(t *testing.T) {
	m := newManual(t)
	m.follow(slices.Concat(m.blocks("operations/security.md", "A new cluster"),
		m.blocks("operations/access-control.md", "Users and permissions"), m.blocks("operations/security.md", "HTTP pages")[:1])...)
	send := func(keys, topic string) string {
		return "echo x | raftmq produce --topic " + topic + " --credentials " + keys
	}
	m.run("raftmq topic create orders; raftmq topic create orders-archive; cp orders-app.yml before.yml")
	m.fails(send("orders-app.yml", "orders-archive"), "may not publish")
	secrets := m.blocks("operations/access-control.md", "Changing a secret key")
	m.follow(secrets[0], send("before.yml", "orders"), send("orders-app.yml", "orders"), secrets[1])
	m.fails(send("before.yml", "orders"), "no user orders-app with this secret key")

	m.run("raftmq cluster wait")
	compare := "raftmq store compare " + m.machine(1) + "/data --no-keys --broker 10.0.0.1:9876 --timeout 3m " +
		"--tls-ca security/ca.pem"
	m.fails(compare, "name an administrator with --credentials")
	m.run(compare + " --credentials security/tools.yml")

	m.run(`cp -r ./security/n2 stolen; raftmq security keys list | grep -o '[0-9a-f]\{8\}' >stolen/ids`)
	m.follow(m.blocks("operations/key-rotation.md", "After a folder was stolen")...)
	m.run(send("orders-app.yml", "orders"))
	m.fails("raftmq user list --credentials stolen/administrator.yml", "no user administrator with this secret key")
	m.fails("raftmq user list --tls-ca stolen/ca.pem", "certificate")
	m.fails(`curl -fsS --cacert new/ca.pem -H "Authorization: Bearer $(cat stolen/http.token)" `+
		"https://10.0.0.1:9879/metrics", "401")
	m.fails("raftmq security keys list | grep -f stolen/ids", "")
	m.fails(`cat stolen/{*.key,*.token,*.yml} | grep -v accessKey >stolen/all
grep -rxFf stolen/all machines/*/etc new/n?`, "")

	// The administrator changes its own secret key, and a further node gets the keys that are in use.
	m.run("raftmq user set administrator --new-secret --output ./new/tools.yml; raftmq user list")
	m.run("raftmq security add-node ./new --node n4=10.0.0.4; cmp new/n4/cluster.key " + m.machine(1) +
		"/etc/raftmq/security/cluster.key")
}

// TestManualOfARunningCluster: after one restart of each node, modes change from one place and outlast the next.
func TestManualOfARunningCluster(t *testing.T) {
	m := newManual(t)
	m.run(`for n in 1 2 3; do ssh root@10.0.0.$n systemctl start raftmq; done
raftmq cluster wait --name-servers 10.0.0.1:9876; raftmq topic create T --name-servers 10.0.0.1:9876`)
	steps := m.blocks("operations/security.md", "A running cluster")
	if len(steps) != 5 {
		t.Fatalf("the section has %d blocks", len(steps))
	}
	m.follow(slices.Concat(m.blocks("operations/security.md", "A new cluster")[:2], steps[:3])...)
	const (
		plain    = "echo x | RAFTMQ_TLS_CA= raftmq produce --topic T"
		unsigned = "echo x | RAFTMQ_CREDENTIALS= raftmq produce --topic T"
		probe    = "curl -fsS http://10.0.0.2:9879/health/live"
		scrape   = "curl -fsS -o /dev/null --cacert security/ca.pem https://10.0.0.3:9879/metrics"
	)
	m.follow(plain, probe)
	m.fails("raftmq security mode --tls-mode enforcing --quiet-for 1h --timeout 5s", "HTTP requests without TLS")
	m.follow(steps[3], unsigned, scrape)
	m.fails(probe, "")
	m.follow(steps[4])
	for range 2 {
		m.fails(plain, "")
		m.fails(unsigned, "not signed")
		m.fails(scrape, "401")
		if out := m.run("raftmq security mode"); strings.Count(out, "enforcing") != 9 {
			t.Errorf("the modes are\n%s", out)
		}
		m.run("ssh root@10.0.0.3 systemctl restart raftmq; raftmq cluster wait; echo x | raftmq produce --topic T")
	}
	m.follow("raftmq security mode --access-control permissive", unsigned)

	m.run("echo half-copied >" + m.machine(2) + "/etc/raftmq/security/ca.pem")
	m.shows("raftmq cluster status", "n2: it cannot use the changed files of its --security-dir")
}
