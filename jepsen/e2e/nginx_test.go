package e2e

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/scripts/testkit"

	sdk "github.com/apache/rocketmq-clients/golang/v5"
)

// startNginx runs nginx with the example's settings in front of c, and returns its address. It ends with the test.
func startNginx(t *testing.T, c *cluster.Cluster) string {
	example, err := os.ReadFile("../../scripts/nginx/nginx.conf")
	if err != nil {
		t.Fatal(err)
	}
	address, dir := freePort(t), t.TempDir()
	settings := regexp.MustCompile(`(?m)(^    server .*\n)+`).ReplaceAllString(string(example),
		"server "+strings.Join(c.ClientAddrs(), ";\nserver ")+";\n")
	settings = regexp.MustCompile(`listen \S+`).ReplaceAllString(settings, "listen "+address)
	certificate := testkit.TLS(t).Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(certificate.PrivateKey)
	keys := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	cmd := exec.Command("nginx", "-p", dir, "-c", "nginx.conf", "-g", "daemon off; master_process off;")
	cmd.Stderr = testkit.Output(t)
	if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "grpc.pem"), keys, 0o600),
		os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(settings), 0o600), cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	eventually(t, time.Minute, "nginx listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return address
}

// TestGRPCBehindNginx runs Apache's gRPC SDK for Go through a balancer that opens a connection for each call.
func TestGRPCBehindNginx(t *testing.T) {
	nightly(t)
	t.Parallel()
	if _, err := exec.LookPath("nginx"); err != nil {
		t.Skip("install nginx")
	}
	c := startCluster(t, cluster.Config{
		Flags: steadyFlags("--transaction-timeout", "1s", "--transaction-check-interval", "1s"),
	})
	address := startNginx(t, c)
	for name, test := range map[string]func(*grpcUser, *cluster.Cluster){
		"slow listener": grpcSlowListener,
		"order":         grpcOrder,
		"transactions":  grpcTransactions,
		"dead letter":   grpcDeadLetter,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := newGRPCUser(t, c.Nodes()...)
			u.balancer = address
			test(u, c)
		})
	}
}

// grpcSlowListener: a message comes once although its listener needs longer than a lease, and tools show one consumer.
func grpcSlowListener(u *grpcUser, _ *cluster.Cluster) {
	var deliveries atomic.Int32
	u.withTopic().raftmq("group", "set", u.name, "--retry-max-times", "2")
	u.pushConsumer(func(*sdk.MessageView) sdk.ConsumerResult {
		deliveries.Add(1)
		time.Sleep(45 * time.Second)
		return sdk.SUCCESS
	})
	u.send(u.producer(), u.message("slow"))
	eventually(u.t, time.Minute, "the delivery", func() bool { return deliveries.Load() > 0 })
	eventually(u.t, 3*time.Minute, "the acknowledgement", func() bool {
		time.Sleep(2 * time.Second)
		var group struct {
			Lag     int
			Members []struct{}
		}
		text := u.raftmq("group", "describe", u.name, "--json")
		if err := json.Unmarshal([]byte(text), &group); err != nil || len(group.Members) != 1 || deliveries.Load() > 1 {
			u.t.Fatalf("%d deliveries, %v: %s", deliveries.Load(), err, text)
		}
		return group.Lag == 0
	})
}
