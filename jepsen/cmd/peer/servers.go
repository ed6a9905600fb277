package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/workload"
)

// The ports. Those of the three nodes and of their nginx are as in scripts/nginx/nginx.conf.
const (
	nodesPort, coldPort       = 9876, 9976
	nginxHere, nginxThere     = "127.0.0.1:8081", "127.0.0.1:8082"
	rocketNames, rocketBroker = "127.0.0.1:19876", "127.0.0.1:10911"
	rocketProxy               = "127.0.0.1:18081"
	startTime                 = 15 * time.Minute
)

// way is how a client reaches a system. RocketMQ has one proxy, which stands for every node.
type way int

const (
	anyNode way = iota
	leader
	follower
	nginx
	gateway // for remoting clients
)

// system is RaftMQ or RocketMQ, as clients and operators reach it.
type system struct {
	name      string
	servers   string // the name servers
	endpoints map[way]string
	console   string // the address of the HTTP API
	raftmq    string // the binary; empty for RocketMQ
}

// servers has all processes of a run.
type servers struct {
	options
	here, cold, there *system
	jvms
	ends []func()
}

func (s *servers) stop() {
	for _, end := range slices.Backward(s.ends) {
		end()
	}
}

func (s *servers) start(ctx context.Context, rocketMQ bool) (err error) {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	if rocketMQ {
		if err := s.startRocketMQ(ctx); err != nil {
			return err
		}
	}
	if s.here, err = s.startNodes(ctx, "nodes", 3, nodesPort); err != nil {
		return err
	}
	if s.cold, err = s.startNodes(ctx, "cold", 1, coldPort, "--access-message-in-memory-max-ratio", "0"); err != nil {
		return err
	}
	if err := s.startNginx(ctx, "nginx.conf", nginxHere); err != nil {
		return err
	}
	if err := workload.StockLog(filepath.Join(s.work, "go-clients.log")); err != nil {
		return err
	}
	if s.java, err = s.startJVM(ctx, "clients", s.clients); err != nil {
		return err
	}
	s.oldJava, err = s.startJVM(ctx, "old-clients", s.oldClients)
	return err
}

func (s *servers) startJVM(ctx context.Context, name, classPath string) (*java, error) {
	cmd := exec.Command("nice", slices.Concat([]string{"-n", "4", "java"}, jvmFlags, []string{
		"-Xms512m", "-Xmx768m", "-Xss512k", "-Duser.home=" + filepath.Join(s.work, name), "-Drocketmq.log.level=WARN",
		"-Dcom.rocketmq.remoting.client.worker.size=1", "-cp", classPath, "Clients",
	})...)
	j, err := newJava(cmd)
	if err != nil {
		return nil, err
	}
	return j, s.spawn(ctx, name, cmd, "")
}

// spawn starts a process with its output in NAME.log, and waits until it listens on address, if there is one.
func (s *servers) spawn(ctx context.Context, name string, cmd *exec.Cmd, address string) error {
	output, err := os.Create(filepath.Join(s.work, name+".log"))
	if err != nil {
		return err
	}
	defer output.Close()
	if cmd.Stderr = output; cmd.Stdout == nil {
		cmd.Stdout = output
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // it ends by being killed
		close(ended)
	}()
	s.ends = append(s.ends, func() {
		_ = cmd.Process.Kill()
		<-ended
	})
	for address != "" {
		if conn, err := net.Dial("tcp", address); err == nil {
			return conn.Close()
		}
		select {
		case <-ended:
			return fmt.Errorf("%s has ended; see %s", name, output.Name())
		case <-ctx.Done():
			return fmt.Errorf("%s does not listen on %s; see %s", name, address, output.Name())
		case <-time.After(200 * time.Millisecond):
		}
	}
	return nil
}

var smallFiles = []string{
	"--mapped-file-size-commit-log", "64MiB", "--max-hash-slot-num", "50000", "--max-index-num", "200000",
}

func (s *servers) startNodes(ctx context.Context, name string, count, port int, flags ...string) (*system, error) {
	c, err := cluster.Start(ctx, cluster.Config{
		Nodes:    count,
		Gateways: 1,
		Dir:      filepath.Join(s.work, name),
		Binary:   s.raftmq,
		Network:  cluster.NewLoopbackAt(port, count),
		Flags:    append(flags, smallFiles...),
	})
	if err != nil {
		return nil, err
	}
	s.ends = append(s.ends, func() { _ = c.Close() })
	first, err := c.WaitServing(ctx)
	if err != nil {
		return nil, err
	}
	all := strings.Join(c.ClientAddrs(), ";")
	return &system{
		name:    "raftmq",
		servers: all,
		raftmq:  s.raftmq,
		console: first.Addrs.HTTP,
		endpoints: map[way]string{
			anyNode:  all,
			leader:   first.Addrs.Client,
			follower: c.Nodes()[first.Index%count].Addrs.Client,
			nginx:    nginxHere,
			gateway:  c.Gateways()[0].NameServer,
		},
	}, nil
}

func (s *servers) startNginx(ctx context.Context, settings, address string) error {
	const global = "daemon off; master_process off; user root;" // The namespace has no other user.
	cmd := exec.Command("nginx", "-p", s.work, "-c", settings, "-e", "stderr", "-g", global)
	return s.spawn(ctx, settings, cmd, address)
}

var jvmFlags = []string{
	"-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dcom.rocketmq.remoting.client.connect.timeout=30000",
}

// rocketSettings are RocketMQ's defaults, except that it recalls, is patient on a busy machine, and takes all types of
// message in one topic.
var rocketSettings = map[string]string{
	"namesrv.properties": "listenPort=19876\n",
	"broker.properties": "brokerName=peer\nbrokerIP1=127.0.0.1\nnamesrvAddr=" + rocketNames + "\n" +
		"mappedFileSizeCommitLog=67108864\nrecallMessageEnable=true\nbrokerFastFailureEnable=false\n",
	"proxy.json": `{"proxyMode": "CLUSTER", "rocketMQClusterName": "DefaultCluster", "namesrvAddr": "` + rocketNames +
		`", "grpcServerPort": 18081, "remotingListenPort": 18080, "localServeAddr": "127.0.0.1", ` +
		`"useEndpointPortFromRequest": true, "enablePrintJstack": false, "enableTopicMessageTypeCheck": false}`,
}

// rocketCommand returns the command of one of RocketMQ's servers, which keeps its files in home.
func (s *servers) rocketCommand(home, class string, arguments ...string) *exec.Cmd {
	args := append(slices.Clone(jvmFlags), "-Xmx512m", "-XX:MaxDirectMemorySize=2g", "-Duser.home="+home)
	for _, name := range []string{"java.nio", "java.lang", "sun.nio.ch", "jdk.internal.ref", "sun.security.x509"} {
		args = append(args, "--add-opens=java.base/"+name+"=ALL-UNNAMED")
	}
	args = append(args, "-cp", s.rocketmq, "org.apache.rocketmq."+class)
	cmd := exec.Command("java", append(args, arguments...)...)
	cmd.Dir, cmd.Env = home, append(os.Environ(), "ROCKETMQ_HOME="+home)
	return cmd
}

func (s *servers) startRocketMQ(ctx context.Context) error {
	home := filepath.Join(s.work, "rocketmq")
	example, err := os.ReadFile(filepath.Join(s.work, "nginx.conf"))
	example = []byte(strings.NewReplacer(nginxHere, nginxThere, "nginx.pid", "proxy.pid", "127.0.0.1:9876", rocketProxy,
		"127.0.0.1:9886", rocketProxy, "127.0.0.1:9896", rocketProxy).Replace(string(example)))
	err = errors.Join(err, os.Mkdir(home, 0o755), os.WriteFile(filepath.Join(s.work, "proxy.conf"), example, 0o644))
	for name, text := range rocketSettings {
		err = errors.Join(err, os.WriteFile(filepath.Join(home, name), []byte(text), 0o644))
	}
	if err != nil {
		return err
	}
	for _, part := range []struct{ name, class, flag, file, address string }{
		{"namesrv", "NamesrvStartup", "-c", "namesrv.properties", rocketNames},
		{"broker", "BrokerStartup", "-c", "broker.properties", rocketBroker},
		{"proxy", "ProxyStartup", "-pc", "proxy.json", rocketProxy},
	} {
		for range 3 { // the proxy ends if the broker is not ready, or needs 3 s for its first answer
			cmd := s.rocketCommand(home, part.name+"."+part.class, part.flag, part.file)
			if err = s.spawn(ctx, part.name, cmd, part.address); err == nil {
				break
			}
		}
		if err != nil {
			return err
		}
	}
	s.there = &system{
		name:    "rocketmq",
		servers: rocketNames,
		endpoints: map[way]string{
			anyNode:  rocketProxy,
			leader:   rocketProxy,
			follower: rocketProxy,
			nginx:    nginxThere,
		},
	}
	return s.startNginx(ctx, "proxy.conf", nginxThere)
}
