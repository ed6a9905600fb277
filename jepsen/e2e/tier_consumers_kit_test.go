package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	sdk "github.com/apache/rocketmq-clients/golang/v5"

	"raftmq/jepsen/cluster"
)

func newTieredCluster(t *testing.T) *tieredCluster {
	c := &tieredCluster{t: t, bucket: filepath.Join(t.TempDir(), "bucket"), folder: t.TempDir()}
	c.mountBucket()
	return c
}

func (c *tieredCluster) mountBucket()   { c.pointBucketTo(c.folder) }
func (c *tieredCluster) unmountBucket() { c.pointBucketTo(filepath.Join(c.folder, "unmounted")) }

func (c *tieredCluster) pointBucketTo(folder string) {
	c.must(os.Symlink(folder, c.bucket+".next"))
	c.must(os.Rename(c.bucket+".next", c.bucket))
}

// crowdDisks fills more than a tenth of each disk, so that full segments can be offloaded at once. A short
// file-reserved-time would give the open transactions up instead.
func (c *tieredCluster) crowdDisks(nodes *cluster.Cluster) {
	for _, group := range nodes.Groups() {
		limitDisksTo(c.t, group, tierDiskBytes)
	}
	for _, n := range nodes.AllNodes() {
		c.must(os.WriteFile(filepath.Join(n.DataDir, "ballast"), make([]byte, tierDiskBytes/8), 0o600))
	}
}

// awaitTiered fills the present segments, and waits until no node has any message that was stored before.
func (c *tieredCluster) awaitTiered() {
	for _, group := range c.Groups() {
		leader := leaderOf(c.t, group)
		stored, err := leader.Status(c.t.Context())
		c.must(err)
		connection := dial(c.t, leader.Addrs.Client)
		for range 2 << 20 / tierBodyBytes { // The newest full segment stays on the disk.
			invoke(c.t, connection, sendRequest("filler", 0, strings.Repeat("x", tierBodyBytes), ""))
		}
		eventually(c.t, time.Minute, "offloading", func() bool {
			return !slices.ContainsFunc(group.Statuses(c.t.Context(), time.Minute), func(r cluster.NodeReport) bool {
				return r.Status.LogMin < stored.LogMax
			})
		})
	}
}

// tierUser is an application with stock clients of both protocols. Its topic and its consumer group have its name.
type tierUser struct {
	*grpcUser
	c        *tieredCluster
	remoting rocketmq.Producer

	mu  sync.Mutex
	got []string // what its listeners have consumed, in their order
}

// keep creates the topic in some broker groups, and a consumer group that begins with the first message.
func (u *tierUser) keep(on string, flags ...string) {
	u.withTopic(append([]string{"--on", on, "--queues", "2", "--retention", "1d"}, flags...)...)
	u.raftmq("group", "set", u.name, "--retry-max-times", "1", "--retry-delays", "1s")
	u.raftmq("group", "reset", u.name, "--topic", u.name, "--to", "first", "--yes")
}

func (u *tierUser) plain(body string) *primitive.Message {
	return primitive.NewMessage(u.name, []byte(body))
}

func (u *tierUser) store(m *primitive.Message) *primitive.SendResult {
	u.t.Helper()
	result, err := u.remoting.SendSync(u.t.Context(), m)
	u.c.must(err)
	return result
}

func (u *tierUser) note(body []byte) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.got = append(u.got, strings.TrimSpace(string(body)))
}

func (u *tierUser) consumed() []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Clone(u.got)
}

func (u *tierUser) accept(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
	for _, m := range messages {
		u.note(m.Body)
	}
	return consumer.ConsumeSuccess, nil
}

func (u *tierUser) acceptView(m *sdk.MessageView) sdk.ConsumerResult {
	u.note(m.GetBody())
	return sdk.SUCCESS
}

// pull starts a push consumer of the remoting client.
func (u *tierUser) pull(tags string, listen listener, options ...consumer.Option) {
	selector := consumer.MessageSelector{Type: consumer.TAG, Expression: tags}
	startPush(u.t, u.nameServer(), u.name, u.name, u.name, selector, listen, options...)
}

func (u *tierUser) nameServer() primitive.NsResolver {
	return primitive.NewPassthroughResolver([]string{u.balancer})
}

// await waits until the listeners have consumed so many messages, and returns all messages.
func (u *tierUser) await(count int) []string {
	u.t.Helper()
	eventually(u.t, time.Minute, fmt.Sprintf("%s: the delivery of %d messages", u.name, count), func() bool {
		return len(u.consumed()) >= count
	})
	return u.consumed()
}

func (u *tierUser) expect(want ...string) {
	u.t.Helper()
	u.compare(slices.Sorted(slices.Values(u.await(len(want)))), slices.Sorted(slices.Values(want)))
}

func (u *tierUser) compare(got, want []string) {
	u.t.Helper()
	if !slices.Equal(got, want) {
		u.t.Errorf("%s gets %q, want %q", u.name, got, want)
	}
}

// busy runs a command that needs the bucket while the bucket is away.
func (u *tierUser) busy(args ...string) {
	u.t.Helper()
	args = append(args, "--name-servers", u.endpoints, "--timeout", "5s")
	out, err := u.c.LocalCommand(u.t.Context(), args...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "being fetched from the bucket") {
		u.t.Errorf("%v without the bucket: %v: %s", args, err, out)
	}
}

func numberedBodies(prefix string, count int) (bodies []string) {
	for i := range count {
		bodies = append(bodies, fmt.Sprint(prefix, i))
	}
	return bodies
}
