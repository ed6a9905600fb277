package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Each gateway has a loopback address of its own, so all gateways have the same ports.
const (
	gatewayPort        = 7876
	gatewayHTTPPort    = gatewayPort + 3
	gatewayHomePort    = gatewayPort + 4
	gatewayFurtherPort = gatewayPort + 8
)

// Gateway is a process of "raftmq gateway" on the clients' side of the network.
type Gateway struct {
	ID string
	// NameServer is its address for applications, and Broker the address that its routes name for the Cluster.
	NameServer, Broker string
	HTTP, LogPath      string
	// Flags are further flags, used at the next Start.
	Flags []string

	cluster *Cluster
	mu      sync.Mutex
	proc    *process // guarded by mu; nil before Start and after Kill
}

// GatewaysIf returns Config.Gateways for a run with faults. Each consumer group has members behind two gateways.
func GatewaysIf(wanted bool) int {
	if wanted {
		return 2
	}
	return 0
}

func (c *Cluster) addGateways() {
	brokerPort := gatewayHomePort
	if c.cfg.WithHome {
		brokerPort = gatewayFurtherPort
	}
	for i := range c.cfg.Gateways {
		id := fmt.Sprint("gateway", i+1)
		host := fmt.Sprintf("127.%d.%d.%d", 64+rand.IntN(64), rand.IntN(256), 1+rand.IntN(254))
		c.gateways = append(c.gateways, &Gateway{
			ID:         id,
			NameServer: fmt.Sprint(host, ":", gatewayPort),
			Broker:     fmt.Sprint(host, ":", brokerPort),
			HTTP:       fmt.Sprint(host, ":", gatewayHTTPPort),
			LogPath:    filepath.Join(c.cfg.Dir, id+".log"),
			cluster:    c,
		})
	}
}

// Gateways returns the gateways, which are started and closed with the cluster.
func (c *Cluster) Gateways() []*Gateway { return c.gateways }

// NameServersOf returns the name servers of the i-th application: its gateway if there are gateways, else the nodes.
func (c *Cluster) NameServersOf(i int) []string {
	if len(c.gateways) == 0 {
		return c.NameServers()
	}
	return []string{c.gateways[i%len(c.gateways)].NameServer}
}

// BrokerAddrs returns where clients reach this broker group: at the gateways if there are gateways, else at the nodes.
func (c *Cluster) BrokerAddrs() (addrs []string) {
	if len(c.gateways) == 0 {
		return c.ClientAddrs()
	}
	for _, g := range c.gateways {
		addrs = append(addrs, g.Broker)
	}
	return addrs
}

// Start starts the process unless it was started, and waits until it listens. It has the first node's planted bug.
func (g *Gateway) Start() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.proc != nil {
		return nil
	}
	log, err := os.OpenFile(g.LogPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("cluster: log of %s: %w", g.ID, err)
	}
	defer log.Close()
	c := g.cluster
	argv := []string{
		c.nodes[0].binary(), "gateway", "--listen", g.NameServer, "--name-servers", strings.Join(c.NameServers(), ";"),
		"--broker-group-ports", fmt.Sprint(BrokerGroup, "=", gatewayFurtherPort),
	}
	if c.security != nil {
		argv = append(argv, "--tls-ca", c.securityPath("ca.pem"))
	}
	g.proc, err = startProcess(append(argv, g.Flags...), inheritedEnv(), log, false)
	if err != nil {
		return fmt.Errorf("cluster: start %s: %w", g.ID, err)
	}
	for !g.proc.ended() && probe(context.Background(), g.NameServer) != nil {
		time.Sleep(10 * time.Millisecond)
	}
	return g.crashedLocked()
}

// Kill sends SIGKILL and waits for the end. It returns an error if the process had ended by itself.
func (g *Gateway) Kill() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.proc == nil {
		return nil
	}
	err := g.crashedLocked()
	_ = g.proc.signal(syscall.SIGKILL) // It fails only if the process has ended.
	<-g.proc.done
	g.proc = nil
	return err
}

func (g *Gateway) crashedLocked() error {
	if !g.proc.ended() {
		return nil
	}
	return fmt.Errorf("cluster: %s ended by itself: %s; its log is %s", g.ID, g.proc.state, g.LogPath)
}

// PID is the process id, 0 while the gateway does not run.
func (g *Gateway) PID() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.proc == nil {
		return 0
	}
	return g.proc.pid
}
