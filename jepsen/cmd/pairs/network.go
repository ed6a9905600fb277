package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"raftmq/jepsen/cluster"

	"golang.org/x/net/dns/dnsmessage"
)

// folderVariable gives the isolated process its folder.
const folderVariable = "PAIRS_ISOLATED_FOLDER"

var dnsServers = []string{"127.0.0.53", "127.0.0.54"}

// runIsolated runs this program again with a network, mounts and process ids of its own. All processes that it starts
// end with it.
func runIsolated(ctx context.Context, dir string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	args := []string{"--net", "--pid", "--mount-proc", "--kill-child", self}
	cmd := exec.CommandContext(ctx, "unshare", append(args, os.Args[1:]...)...)
	cmd.Env = append(os.Environ(), folderVariable+"="+dir, "HOME="+dir)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd.Run()
}

// setUpNetwork gives the isolated process its interfaces and its DNS servers.
func (s *site) setUpNetwork() error {
	if os.Getpid() != 1 {
		return errors.New(folderVariable + " must not be set")
	}
	ip := exec.Command("ip", "-batch", "-") // Stock clients want an address beside loopback for their ids.
	ip.Stdin = strings.NewReader("link set lo up\nlink add own up type bridge\naddress add 10.88.0.1/32 dev own\n")
	if _, err := cluster.Output(ip); err != nil {
		return err
	}
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	for name, text := range map[string]string{
		"resolv.conf":   "nameserver " + strings.Join(dnsServers, "\nnameserver "),
		"nsswitch.conf": "passwd: files\nhosts: files dns",
		"hosts":         "127.0.0.1 localhost\n10.88.0.1 " + host,
	} {
		own := filepath.Join(s.dir, name)
		if err := os.WriteFile(own, []byte(text+"\n"), 0o644); err != nil {
			return err
		}
		if err := syscall.Mount(own, "/etc/"+name, "", syscall.MS_BIND, ""); err != nil {
			return fmt.Errorf("mount /etc/%s: %w", name, err)
		}
	}
	for i, address := range dnsServers {
		socket, err := net.ListenPacket("udp", address+":53")
		if err != nil {
			return err
		}
		go serveDNS(socket, func() bool { return int32(i) < s.silentDNS.Load() })
	}
	return nil
}

// serveDNS gives every name the address 127.0.0.1.
func serveDNS(socket net.PacketConn, silent func() bool) {
	packet := make([]byte, 1500)
	for {
		n, from, err := socket.ReadFrom(packet)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		err = m.Unpack(packet[:n])
		if err != nil || len(m.Questions) != 1 || silent() {
			continue
		}
		m.Response, m.RecursionAvailable, m.Additionals = true, true, nil
		if q := m.Questions[0]; q.Type == dnsmessage.TypeA {
			m.Answers = []dnsmessage.Resource{{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
				Body:   &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}},
			}}
		}
		response, _ := m.Pack() // Its parts have just been decoded.
		_, _ = socket.WriteTo(response, from)
	}
}

// link is the way from both sides to the nodes of one broker group.
type link struct {
	listeners []net.Listener
	// downloadRate is in bytes per second, or 0 for no limit. Each connection has this rate, so that neither side
	// takes anything from the other side.
	downloadRate atomic.Int64
	silent       atomic.Bool
}

// publish passes the connections to an address on to a node.
func (l *link) publish(address, node string) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	l.listeners = append(l.listeners, listener)
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", node)
			if err != nil {
				_ = near.Close()
				continue
			}
			go l.carry(near, far, &l.downloadRate)
			go l.carry(far, near, new(atomic.Int64))
		}
	}()
	return nil
}

func (l *link) carry(to, from net.Conn, rate *atomic.Int64) {
	defer to.Close()
	part := make([]byte, 32<<10)
	for {
		n, err := from.Read(part)
		if err != nil {
			return
		}
		for l.silent.Load() {
			time.Sleep(100 * time.Millisecond)
		}
		if limit := rate.Load(); limit > 0 {
			time.Sleep(time.Duration(n) * time.Second / time.Duration(limit))
		}
		if _, err := to.Write(part[:n]); err != nil {
			return
		}
	}
}
