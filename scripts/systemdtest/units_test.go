//go:build linux

package systemdtest

import (
	"fmt"
	"testing"
)

const (
	node    = "raftmq"
	gateway = "raftmq-gateway"

	usualFolder = "data-dir: /var/lib/raftmq"
	alone       = "bootstrap-expect: 1"
	gatewayPort = "127.0.0.1:19876"
	awaitNodes  = "raftmq cluster wait --timeout 90s"
)

func (m *machine) configureNode(lines ...string) {
	m.write("/etc/raftmq/raftmq.yaml", append(lines, "mapped-file-size-commit-log: 4MiB")...)
}

func (m *machine) configureGateway(lines ...string) {
	m.write("/etc/default/raftmq-gateway",
		append(lines, "RAFTMQ_NAME_SERVERS=127.0.0.1:9876", "RAFTMQ_LISTEN="+gatewayPort)...)
}

func (m *machine) sendMessages() {
	m.Helper()
	m.run(awaitNodes)
	m.run("seq 100 | raftmq produce --topic numbers")
}

func (m *machine) hasMessages(newGroup, address string) {
	m.Helper()
	m.run(awaitNodes)
	m.run(fmt.Sprintf("raftmq consume --topic numbers --group %s --name-servers %s --from first --max 100 "+
		"--timeout 60s | sort -n | cmp - <(seq 100)", newGroup, address))
}

func TestUpgradeDowngradeAndRemoval(t *testing.T) {
	m := boot(t)
	m.run(installOld)
	m.configureNode(usualFolder, alone)
	m.configureGateway()
	m.run("systemctl enable --now raftmq raftmq-gateway")
	m.sendMessages()

	for i, step := range []struct{ install, unitType string }{
		{installNew, "notify"}, {installOld, "simple"}, {installNew, "notify"},
	} {
		const processes = "systemctl show -p MainPID,ActiveState raftmq raftmq-gateway"
		before := m.run(processes)
		m.run(step.install)
		m.run(processes, before)
		for _, unit := range []string{gateway, node} {
			m.run("systemctl restart " + unit)
			m.run("systemctl show -p Type,ActiveState "+unit, "Type="+step.unitType, "ActiveState=active")
		}
		m.hasMessages(fmt.Sprint("step", i), gatewayPort)
	}
	m.run(`test -z "$(systemd-analyze verify raftmq.service raftmq-gateway.service 2>&1 | tee /dev/stderr)"`)
	m.await("journalctl -u raftmq | grep /usr/share/raftmq/docs/README.md")
	m.run("! raftmq topic move", "/usr/share/raftmq/docs/getting-started/migration.md")

	m.run("dpkg --purge raftmq")
	m.fails("systemctl is-active raftmq raftmq-gateway")
	m.fails("ls /etc/systemd/system/multi-user.target.wants/raftmq*")
	m.fails("ls /usr/share/raftmq")
	m.run(installNew)
	m.run("systemctl start raftmq-gateway")
	m.configureNode(usualFolder)
	m.run("systemctl start raftmq")
	m.hasMessages("reinstalled", gatewayPort)
}

func TestNewClusterAndWrongSettings(t *testing.T) {
	m := boot(t)
	m.run(installNew)
	m.configureNode(usualFolder, "bootstrap-expect: 3")
	m.run("systemctl enable --now raftmq")
	m.run("systemctl status raftmq", "waiting for the other nodes")
	for _, n := range []int{2, 3} {
		m.run(fmt.Sprintf("systemd-run --unit n%d raftmq server --node-id n%[1]d --data-dir /srv/n%[1]d "+
			"--bootstrap-expect 3 --join 127.0.0.1:9878 --mapped-file-size-commit-log 4MiB "+
			"--client-address 127.0.0.1:%[1]d876 --raft-address 127.0.0.1:%[1]d877 "+
			"--gossip-address 127.0.0.1:%[1]d878 --http-address 127.0.0.1:%[1]d879", n))
	}
	m.sendMessages()

	const join = "join: [127.0.0.1:2878]"
	for _, wrong := range []struct{ name, value string }{
		{"joins", "[127.0.0.1:2878]"},
		{"file-reserved-time", "7"},
		{"node-id", "other"},
		{"cluster-name", "Other"},
		{"raft-dir", "/var/tmp/log"},
		{"raft-log-store", "bolt"},
		{"message-delay-level", "1s 2s"}, // Only the cluster's entries contradict it.
	} {
		m.configureNode(usualFolder, join, wrong.name+": "+wrong.value)
		m.refuses(node, wrong.name)
	}
	m.configureNode(usualFolder, join)
	m.run("systemctl restart raftmq")
	m.hasMessages("restarted", "127.0.0.1:9876")

	m.run("systemctl kill --signal KILL raftmq")
	m.await("systemctl show -p NRestarts raftmq | grep -v =0 && systemctl is-active raftmq")
	m.hasMessages("killed", "127.0.0.1:9876")
	m.run("systemctl kill --signal INT raftmq") // The last node could not drain while the machine shuts down.
}

func TestSettingThatContradictsASnapshot(t *testing.T) {
	m := boot(t)
	m.run(installNew)
	m.configureNode(usualFolder, alone, "raft-snapshot-bytes: 1MiB")
	m.run("systemctl start raftmq")
	m.run(awaitNodes)
	m.run("head -c 3M /dev/urandom | base64 --wrap 30000 | raftmq produce --topic noise")
	m.await("ls /var/lib/raftmq/raft/snapshots/*[0-9]/meta.json")
	m.configureNode(usualFolder, "message-delay-level: 1s 2s")
	m.refuses(node, "message-delay-level")
}

func TestDisksThatAreFullMissingOrSlow(t *testing.T) {
	m := boot(t)
	m.run(installNew)
	m.run("mkdir /srv/disk /srv/data && mount -t tmpfs -o size=512m,uid=raftmq,mode=700 disk /srv/disk")
	m.run("mount --bind /srv/disk /srv/data && fallocate --length 512m /srv/data/filler")
	m.configureNode("data-dir: /srv/data", alone)
	m.recovers(node, "no space left", "rm /srv/data/filler")
	m.sendMessages()

	const unmount, mount = "systemctl stop raftmq && umount /srv/data", "mount --bind /srv/disk /srv/data"
	m.run(unmount)
	m.recovers(node, "permission denied", mount)
	m.configureNode("data-dir: /srv/data")
	m.run(unmount)
	m.recovers(node, "holds no data", mount)

	// The node's start blocks in reading a pipe, for longer than systemd allows a unit without a limit of its own.
	m.write("/etc/systemd/system.conf.d/short.conf", "[Manager]", "DefaultTimeoutStartSec=3s")
	m.writeUnit("control.service", "[Service]", "Type=notify", "ExecStart=sleep infinity")
	m.run("systemctl stop raftmq")
	m.run("cd /srv/data/store && mv store.json saved && mkfifo pipe && ln pipe store.json")
	m.run("systemctl start --no-block raftmq")
	m.await("systemctl show -p StatusText raftmq | grep 'opening its data'")
	process := m.run("systemctl show -p MainPID raftmq")
	m.fails("systemctl start control")
	m.run("systemctl show -p SubState raftmq", "SubState=start")
	m.run("cd /srv/data/store && { mv saved store.json && cat store.json; } >pipe")
	m.run("systemctl start raftmq && systemctl show -p MainPID raftmq", process)
	m.hasMessages("recovered", "127.0.0.1:9876")
}

func TestNodeStartsWithItsMount(t *testing.T) {
	m := boot(t)
	m.run(installNew)
	m.configureNode(usualFolder, alone)
	m.write("/etc/fstab", "disk /var/lib/raftmq tmpfs nofail,size=wrong")
	m.writeUnit("var-lib-raftmq.mount.d/override.conf", "[Unit]", "Wants=raftmq.service")
	m.fails("systemctl start raftmq")
	m.fails("ls /var/lib/raftmq/node.json")
	m.write("/etc/fstab", "disk /var/lib/raftmq tmpfs nofail,size=512m")
	m.run("systemctl daemon-reload && mount /var/lib/raftmq")
	m.await("systemctl is-active raftmq")
}

func TestGateway(t *testing.T) {
	m := boot(t)
	m.run(installNew)
	m.refuses(gateway, "--name-servers")
	m.configureGateway("RAFTMQ_CLIENT_TIMEOUT=soon")
	m.refuses(gateway, "RAFTMQ_CLIENT_TIMEOUT")

	m.run("raftmq security init /etc/keys --node n1=127.0.0.1")
	const credentials = "/run/credentials/raftmq-gateway.service/"
	m.configureGateway("RAFTMQ_TLS_CA="+credentials+"ca", "RAFTMQ_TLS_CERT="+credentials+"cert",
		"RAFTMQ_TLS_KEY="+credentials+"key")
	m.write("/root/keys.conf", "[Service]", "LoadCredential=ca:/etc/keys/n1/ca.pem",
		"LoadCredential=cert:/etc/keys/n1/node.pem", "LoadCredential=key:/etc/keys/n1/node-key.pem")
	m.recovers(gateway, "--tls-key",
		"install -D -m 644 -t /etc/systemd/system/raftmq-gateway.service.d /root/keys.conf && systemctl daemon-reload")
	m.run("systemctl stop raftmq-gateway")

	m.configureGateway("RAFTMQ_LOG_LEVL=debug")
	m.configureNode(usualFolder, alone)
	m.run("systemctl start raftmq")
	m.run(awaitNodes)
	const produce = " | raftmq produce --topic numbers --name-servers " + gatewayPort + "'"
	m.writeUnit("application.service", "[Unit]", "Wants=raftmq-gateway.service", "After=raftmq-gateway.service",
		"[Service]", "Type=oneshot", "RemainAfterExit=yes",
		"ExecStart=sh -c 'seq 50"+produce,
		"ExecStop=sh -c 'seq 51 100"+produce)
	m.run("systemctl start application")
	m.await("journalctl -u raftmq-gateway | grep RAFTMQ_LOG_LEVL")
	// Like a shutdown, this target stops both units in one transaction.
	m.writeUnit("end.target", "[Unit]", "Conflicts=raftmq-gateway.service application.service",
		"After=raftmq-gateway.service application.service")
	m.run("systemctl start end.target")
	m.run("systemctl show -p Result,ActiveState raftmq-gateway", "Result=success", "ActiveState=inactive")
	m.hasMessages("readers", "127.0.0.1:9876")
}
