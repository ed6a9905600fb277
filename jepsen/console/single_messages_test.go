package console

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
	"raftmq/transport/tlsconn"
)

// popSalaries lets group billing pop, at a follower, a message of a topic that anna may not read.
func popSalaries(s *site, follower *cluster.Node, dir string, who client.Credentials) {
	ca, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	must(s.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	ctx := client.With(s.t.Context(), client.Options{Credentials: who, TLS: &tlsconn.Dialer{
		Config: func(host string) *tls.Config { return &tls.Config{RootCAs: roots, ServerName: host} },
	}})
	c, err := client.Dial(ctx, follower.Addrs.Client)
	must(s.t, err)
	defer c.Close()
	pop := remoting.PopHeader{ConsumerGroup: "billing", Topic: "salaries", MaxMsgNums: 1, FromFirst: true}
	pop.InvisibleTime = time.Hour.Milliseconds()
	cmd := &remoting.Command{Code: remoting.RequestPopMessage}
	pop.Encode(cmd)
	_, err = c.Invoke(ctx, cmd)
	must(s.t, err)
}

// permittedMessages: anna may update group billing, and still neither sees nor moves its message of salaries.
func permittedMessages(s, anna, admin *site) {
	const group = "/v1/groups/billing/"
	var page api.InFlightPage
	_, text := admin.call(group+"in-flight", "")
	if json.Unmarshal([]byte(text), &page) != nil || len(page.Messages) != 1 || page.Messages[0].Client == "" {
		s.t.Fatalf("the administrator sees %s", text)
	}
	byID, byClient := `{"id":"`+page.Messages[0].ID+`"}`, `{"client":"`+page.Messages[0].Client+`"}`
	for _, try := range []struct {
		who        *site
		path, body string
		status     int
	}{
		{anna, group + "in-flight", "", http.StatusOK},
		{anna, group + "release", byID, http.StatusConflict},
		{anna, group + "release", byClient, http.StatusConflict},
		{anna, group + "dead-letter", byID, http.StatusConflict},
		{anna, "/v1/groups/payroll/in-flight", "", http.StatusForbidden},
		{anna, "/v1/groups/payroll/release", byClient, http.StatusForbidden},
		{admin, "/v1/groups/missing/in-flight", "", http.StatusConflict},
	} {
		status, text := try.who.call(try.path, try.body)
		if status != try.status || strings.Contains(text, "salaries") {
			s.t.Errorf("%s %s: %d %s, want %d", try.path, try.body, status, text, try.status)
		}
	}
	s.run("", "group in-flight billing", page.Messages[0].ID, "in flight")
	s.run("", "group dead-letter billing --id "+page.Messages[0].ID, "the message is a dead letter")
	s.run("", "message trace "+page.Messages[0].ID, "an operator made it a dead letter of group billing")
	var logs string
	for _, n := range s.Nodes() {
		logs += n.LogTail(1 << 20)
	}
	must(s.t, lacks(logs, "request=MAKE_DEAD_LETTER", "request=RELEASE_MESSAGES", `\"group\":\"billing\",\"id\":`))
}
