package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftmq/transport/client"

	"github.com/chromedp/chromedp/kb"
)

// keysIn finds the keys of a user in the form of tools.yml.
func keysIn(t *testing.T, text string) (user, secret string) {
	t.Helper()
	found := regexp.MustCompile(`accessKey: "?([^\s"]+)"?\s+secretKey: "?([^\s"]+)`).FindStringSubmatch(text)
	if found == nil {
		t.Fatalf("no keys in %q", text)
	}
	return found[1], found[2]
}

// shownKeys returns those that the page shows once.
func (b *tab) shownKeys() (user, secret string) {
	b.t.Helper()
	b.sees("Copy the secret key now")
	text, err := b.eval("document.getElementById('done').innerText")
	must(b.t, err)
	return keysIn(b.t, text)
}

// signIn tries again while the page's node has not applied a new user or key.
func (b *tab) signIn(user, secret string) {
	b.t.Helper()
	b.enter("user", user)
	b.enter("secret", secret+kb.Enter)
	b.until(`document.querySelector('[name=secret]')?.form.requestSubmit(), !document.querySelector('.sign-in')`)
	b.sees("Signed in as " + user)
}

func (b *tab) enabledActions(want string) {
	b.t.Helper()
	b.until(fmt.Sprintf(`[...document.querySelectorAll('#actions > :not(:disabled)')].map(e => e.textContent).join() ===
		%q`, want))
}

// TestUsers: an administrator makes a user in the console of a follower, and that user gets exactly his permissions.
func TestUsers(t *testing.T) {
	t.Parallel()
	s, dir := startSecuredSite(t)
	for _, topic := range []string{"orders", "salaries"} {
		s.run("", "topic create "+topic+" --queues 1")
		s.run("about "+topic+"\n", "produce --topic "+topic+" --key k")
	}
	s.run("", "consume --topic orders --group billing --max 1")
	s.run("", "consume --topic salaries --group payroll --max 1")
	tools, err := os.ReadFile(filepath.Join(dir, "tools.yml"))
	must(t, err)
	administrator, adminSecret := keysIn(t, string(tools))
	follower := s.Node("n1")
	if leader, _ := s.try("", "cluster leader"); strings.Contains(leader, "n1") {
		follower = s.Node("n2")
	}
	s.base = "https://" + follower.Addrs.HTTP

	b := openTab(t, s.base+"/ui/#/users")
	b.enter("user", administrator)
	b.enter("secret", "not the key"+kb.Enter)
	b.sees("there is no user " + administrator + " with this secret key")
	b.signIn(administrator, adminSecret)
	secret := administers(s, b)
	b.press("Sign out", "Secret key")

	b.signIn("anna", secret)
	b.sees("No permission", "only to an administrator")
	b.until(`!document.querySelector('nav a[href="#/users"]')`)
	b.visit("cluster", "None of your consumer groups is in trouble", "permission get on the cluster")
	b.picture("user-first-page")
	b.visit("topics", "orders")
	b.rows(1)
	b.press("orders", "billing 0", "Messages per second")
	b.enabledActions("Live messages,Find messages")
	b.press("Live messages", "about orders")
	b.visit("topics/salaries", "No permission", "user anna may not")
	b.visit("groups", "billing")
	b.rows(1)
	b.press("billing", "Lag 0")
	b.enabledActions("")

	admin := s.as(administrator, adminSecret)
	onlyPermitted(s, s.as("anna", secret), admin)
	permittedQuotas(s, s.as("anna", secret), secret)
	permittedTransactions(s, s.as("anna", secret), admin,
		client.Credentials{AccessKey: administrator, SecretKey: adminSecret})
	b.enabledActions("Reset offsets") // the page follows a change of the permissions
	popSalaries(s, follower, dir, client.Credentials{AccessKey: administrator, SecretKey: adminSecret})
	permittedMessages(s, s.as("anna", secret), admin)
	must(t, lacks(follower.LogTail(1<<20), `what=topic=orders user=anna from=127.0.0.1 node=`+follower.ID+" outcome=refused",
		"request=AUTH_CREATE_USER"))
	if log := follower.LogTail(1 << 20); strings.Contains(log, secret) || strings.Contains(log, adminSecret) {
		t.Errorf("the log has a secret key:\n%s", log)
	}
	s.run("", "user set anna --enabled=false")
	b.sees("Secret key")
	b.until(`sessionStorage.length === 0 && !document.querySelector('table')`)
}

// administers uses each action on users, and leaves anna, who may consume orders as billing. It returns her secret.
func administers(s *site, b *tab) (secret string) {
	for _, name := range []string{"bert", "anna"} {
		b.visit("users")
		b.open("Create user")
		b.keys(name + kb.Enter)
		b.sees("accessKey: " + name)
	}
	_, first := b.shownKeys()
	b.press("anna", "No permissions")
	for _, p := range [][3]string{{"Topic", "ord*", "Sub"}, {"Group", "billing", "Pub"}, {"Topic", "salaries", "All"}} {
		b.press("Add permission")
		b.set("kind", p[0])
		b.enter("name", p[1])
		b.enter(p[2], " ")
		b.picture("permission")
		b.press("Save", "was set", p[0]+":"+p[1]+" allow "+p[2])
	}
	inRow := func(resource, button string) {
		b.until(fmt.Sprintf(`[...document.querySelectorAll('tr:has(code)')].find(r => r.innerText.includes(%q))
			.querySelector(%q).click(), true`, resource, button))
	}
	inRow("Group:billing", "button")
	b.enter("Pub", " ")
	b.enter("Sub", " ")
	b.enter("sources", "nowhere"+kb.Enter)
	b.sees("allowed: IP addresses and ranges")
	b.enter("sources", "127.0.0.0/8, 10.0.0.1"+kb.Enter)
	b.sees("Group:billing allow Sub 127.0.0.0/8, 10.0.0.1")
	b.everyLook("users", "users/anna")
	inRow("Topic:salaries", "button.bad")
	b.press("Remove permission", "was removed")
	b.rows(2)
	s.run("", "acl list anna", "Topic:ord* allow Sub any no yes")

	b.press("New secret key")
	b.press("Make the key", "two secret keys")
	if _, secret = b.shownKeys(); secret == first {
		s.t.Error("the secret key is the same")
	}
	b.press("Change")
	b.enter("revoke", " ")
	b.press("Save", "anna was changed")
	s.run("", "user list", "anna no yes no")
	b.visit("users/bert")
	b.press("Delete")
	b.enter("typed", "bert"+kb.Enter)
	b.sees("bert was deleted")
	b.rows(2)
	return secret
}

// as returns the site with the token of a user.
func (s *site) as(user, secret string) *site {
	s.t.Helper()
	status, text := s.call("/v1/session", fmt.Sprintf(`{"user":%q,"secret":%q}`, user, secret))
	var answer struct{ Token string }
	if err := json.Unmarshal([]byte(text), &answer); err != nil || status != http.StatusOK {
		s.t.Fatalf("sign in as %s: %d %s", user, status, text)
	}
	signed := *s
	signed.token = answer.Token
	return &signed
}

// onlyPermitted holds the API against anna's permissions. At the end she may also reset billing's offsets.
func onlyPermitted(s, anna, admin *site) {
	s.run("", "topic create %DLQ%billing --queues 1")
	for _, origin := range []string{"orders", "salaries"} {
		s.run("dead from "+origin+"\n", "produce --topic %DLQ%billing --key k --property RETRY_TOPIC="+origin)
	}
	// Without a denial she may read all dead letters of her group. The last step shows that the node has applied it.
	s.run("", "acl set anna --topic salaries --deny all")
	anna.await("/v1/topics/salaries", "a permission denies it")
	const dead = "%25DLQ%25billing"
	admin.await("/v1/messages?topic="+dead+"&key=k", "dead from salaries")
	admin.await("/v1/messages?topic=salaries&key=k", "about salaries")
	secretID := all[struct{ ID string }](admin, "/v1/messages?topic=salaries")[0].ID
	copyID := all[struct{ ID string }](admin, "/v1/messages?topic="+dead+"&queue=0")[0].ID
	const offsets = `{"topic":"orders","queues":[{"broker":"raftmq-a","queue":0,"to":0}]}`
	check := func(status int, requests ...string) {
		s.t.Helper()
		for _, request := range requests {
			path, body, _ := strings.Cut(request, " ")
			got, answer := anna.call(path, body)
			if got != status || got == http.StatusOK && regexp.MustCompile("salaries|payroll").MatchString(answer) {
				s.t.Errorf("%s: %d %s, want %d and nothing of other teams", request, got, answer, status)
			}
		}
	}
	check(200, "/v1/topics?all=true", "/v1/topics?sort=messages", "/v1/groups?sort=lag", "/v1/dead-letters",
		"/v1/consumers", "/v1/timers", "/v1/history?topic=orders", "/v1/history?group=billing",
		"/v1/messages?topic=orders&key=k", "/v1/messages?topic="+dead, "/v1/messages?topic="+dead+"&queue=0",
		"/v1/messages?topic="+dead+"&key=k", "/v1/topics/"+dead+"/newest", "/v1/groups/billing/reset?topic=orders&to=first")
	check(200, "/v1/messages?topic="+dead+"&text=dead", "/v1/messages?topic="+dead+"&queue=0&text=dead",
		"/v1/messages?topic="+dead+"&key=k&text=dead")
	check(403, "/v1/topics/orders/purge", "/v1/topics/orders/purge {}", "/v1/messages?topic=salaries&text=about")
	anna.await("/v1/topics/"+dead+"/newest", "dead from orders")
	check(403, "/v1/cluster", "/v1/producers", "/v1/history", "/v1/history?topic=salaries", "/v1/history?group=payroll",
		"/v1/groups/payroll", "/v1/dead-letters/payroll", "/v1/topics/salaries/newest", "/v1/messages?topic=salaries",
		"/v1/messages?topic=salaries&key=k", "/v1/messages/"+secretID, "/v1/messages/"+secretID+"/body",
		"/v1/messages/"+secretID+"/trace", "/v1/messages/"+copyID, "/v1/users/anna", "/v1/cluster/transfer {}",
		`/v1/messages {"topic":"orders","body":"b"}`, `/v1/topics {"topic":"orders2"}`, `/v1/topics/orders {"perm":4}`,
		"/v1/topics/orders/delete {}", `/v1/groups/billing {"retryMaxTimes":1}`, "/v1/groups/billing/delete {}",
		"/v1/groups/billing/reset "+offsets, `/v1/dead-letters/billing/resend {"limit":1}`,
		`/v1/timers/recall {"topic":"orders","recallHandle":"h"}`, `/v1/users/anna {"administrator":true}`)

	s.run("", "acl set anna --topic orders2 --allow all --source 192.0.2.0/24")
	s.run("", "acl set anna --topic orders3 --allow all")
	s.run("", "acl set anna --topic orders --group billing --allow sub,update")
	anna.await("/v1/allowed?group=billing", `"reset":true`)
	check(403, `/v1/topics {"topic":"orders2"}`)
	check(200, "/v1/groups/billing/reset "+offsets, `/v1/topics {"topic":"orders3"}`,
		`/v1/messages {"topic":"orders3","body":"b"}`, "/v1/topics/orders3/delete {}")
}

// permittedQuotas: anna, who may read ord*, sees a quota only if she may see all that it counts.
func permittedQuotas(s, anna *site, secret string) {
	sees := func(want string) {
		s.t.Helper()
		eventually(s.t, func() error {
			_, answer := anna.call("/v1/quotas", "")
			if got := fmt.Sprint(regexp.MustCompile(`"name":"[^"]*"`).FindAllString(answer, -1)); got != want {
				return fmt.Errorf("anna sees %s, want %s", answer, want)
			}
			return nil
		})
	}
	for _, name := range []string{"*", "o*", "ord*", "orders", "salaries"} {
		s.run("", "quota set "+name+" --max-stored 1GiB")
	}
	sees(`["name":"ord*" "name":"orders"]`)
	s.run("", "topic create ordinances")
	s.run("", "acl set anna --topic ordinances --deny all")
	sees(`["name":"orders"]`)
	keys := filepath.Join(s.t.TempDir(), "anna.yml")
	must(s.t, os.WriteFile(keys, []byte("accessKey: anna\nsecretKey: "+secret+"\n"), 0o600))
	out, _ := s.try("", "quota set orders --max-stored 2GiB --credentials "+keys)
	must(s.t, lacks(out, "needs an administrator"))
	var logs strings.Builder
	for _, n := range s.Nodes() {
		logs.WriteString(n.LogTail(1 << 20))
	}
	must(s.t, lacks(logs.String(), "request=CHANGE_QUOTAS", "1073741824"))
}
