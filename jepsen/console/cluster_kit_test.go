package console

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// patience bounds each wait. No test depends on anything being quicker.
const patience = 90 * time.Second

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually waits until check succeeds.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	// Each look costs the browser time, so the pauses grow.
	for began := time.Now(); ; time.Sleep(20*time.Millisecond + min(time.Since(began)/2, 250*time.Millisecond)) {
		if err := check(); err == nil || time.Since(began) > patience {
			must(t, err)
			return
		}
	}
}

// site is a cluster with its commands and its API.
type site struct {
	*cluster.Cluster
	t   *testing.T
	env []string // of commands
	// base is the node that call asks, if not the first one, and token what it sends.
	base, token string
}

func newSite(t *testing.T, nodes int, moreFlags ...string) *site {
	if testing.Short() {
		t.Skip("it starts nodes")
	}
	// Only a nearly full disk of the machine causes a warning.
	flags := []string{"--mapped-file-size-commit-log", "16MiB",
		"--disk-space-clean-forcibly-ratio", "95", "--disk-space-warning-level-ratio", "98"}
	if nodes > 1 { // a browser that starts on a busy machine must not cause an election
		flags = append(flags, "--raft-heartbeat-timeout", "2400ms", "--raft-election-timeout", "2400ms")
	}
	flags = append(flags, moreFlags...)
	c, err := cluster.New(cluster.Config{Nodes: nodes, Dir: t.TempDir(), Binary: binary, Flags: flags})
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	return &site{Cluster: c, t: t, env: []string{"RAFTMQ_NAME_SERVERS=" + strings.Join(c.ClientAddrs(), ";")}}
}

func startSite(t *testing.T, nodes int, moreFlags ...string) *site {
	s := newSite(t, nodes, moreFlags...)
	must(t, s.StartAll())
	s.leader()
	return s
}

func (s *site) leader() *cluster.Node {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	n, err := s.WaitServing(ctx)
	must(s.t, err)
	return n
}

func (s *site) try(stdin, command string) (string, error) {
	cmd := exec.CommandContext(s.t.Context(), binary, strings.Fields(command)...)
	// Without a timeout it gives up on a node that stands still for some seconds.
	cmd.Env = append(append(os.Environ(), s.env...), "RAFTMQ_TIMEOUT="+patience.String())
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("raftmq %s: %w\n%s", command, err, out)
	}
	return string(out), err
}

// run runs a command of raftmq, whose output must have the wanted texts.
func (s *site) run(stdin, command string, wants ...string) {
	s.t.Helper()
	out, err := s.try(stdin, command)
	must(s.t, cmp.Or(err, lacks(out, wants...)))
}

// lacks names the first wanted text that is missing. All white space counts as one blank.
func lacks(text string, wants ...string) error {
	text = strings.Join(strings.Fields(text), " ")
	for _, want := range wants {
		if !strings.Contains(text, want) {
			return fmt.Errorf("%q is missing in: %.3000s", want, text)
		}
	}
	return nil
}

// fill makes the topic orders with 120 messages, which the group billing has consumed, and 3 dead letters of it.
func (s *site) fill() {
	var lines strings.Builder
	for i := range 120 {
		fmt.Fprintf(&lines, `{"order":%d,"customer":9007199254740993,"items":["tea","cups"]}`+"\n", i)
	}
	s.run("", "topic create orders --queues 4")
	s.run(lines.String(), "produce --topic orders --tag new")
	s.run("", "consume --topic orders --group billing --max 120")
	s.run("", "topic create %DLQ%billing --queues 1")
	s.run("one\ntwo\nthree\n", "produce --topic %DLQ%billing --property RETRY_TOPIC=orders")
	s.await("/v1/dead-letters/billing", `"total":3`)
}

// send stores any bytes, and returns the message's id.
func (s *site) send(topic, key string, sysFlag int, body string) string {
	s.t.Helper()
	c := client.NewCluster(s.ClientAddrs())
	defer c.Close()
	cmd := &remoting.Command{Code: remoting.RequestSendMessageV2, Body: []byte(body)}
	for i, value := range []string{"test", topic, "TBW102", "1", "0", strconv.Itoa(sysFlag),
		fmt.Sprint(time.Now().UnixMilli()), "0", "KEYS\x01" + key + "\x02"} {
		cmd.Set(string(rune('a'+i)), value)
	}
	resp, err := c.InvokeLeader(s.t.Context(), cmd)
	if err != nil || resp.Code != remoting.ResponseSuccess {
		s.t.Fatalf("send: %+v, %v", resp, err)
	}
	id := resp.GetString("msgId")
	s.await("/v1/messages?topic="+topic+"&key="+url.QueryEscape(key), id)
	return id
}

// caller accepts the certificates that the tests make for their nodes.
var caller = &http.Client{Transport: &http.Transport{
	TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true,
}}

// call asks a node: by GET, or by POST if there is a body.
func (s *site) call(path, body string) (status int, answer string) {
	s.t.Helper()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	r, err := http.NewRequest(method, cmp.Or(s.base, "http://"+s.Node("n1").Addrs.HTTP)+path, strings.NewReader(body))
	must(s.t, err)
	r.Header.Set("Content-Type", "application/json")
	if s.token != "" {
		r.Header.Set("Authorization", "Bearer "+s.token)
	}
	resp, err := caller.Do(r)
	must(s.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	must(s.t, err)
	return resp.StatusCode, string(text)
}

// await waits until an answer has a text: queues and the key index follow a send by a moment.
func (s *site) await(path, want string) {
	s.t.Helper()
	eventually(s.t, func() error {
		_, answer := s.call(path, "")
		return lacks(answer, want)
	})
}

// all follows a list through its pages.
func all[T any](s *site, path string) (items []T) {
	s.t.Helper()
	for after := ""; ; {
		var page struct {
			Items []T
			Next  string
		}
		status, answer := s.call(path+after, "")
		if err := json.Unmarshal([]byte(answer), &page); err != nil || status != http.StatusOK {
			s.t.Fatalf("%s: %d %s, %v", path, status, answer, err)
		}
		if items = append(items, page.Items...); page.Next == "" {
			return items
		}
		after = "&after=" + url.QueryEscape(page.Next)
	}
}
