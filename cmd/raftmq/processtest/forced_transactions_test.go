package processtest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

// openTransactions stores a half message in the topic orders for each key. The key is also the body. It returns the
// responses.
func (c *crowded) openTransactions(keys ...string) (sent []*remoting.Command) {
	leader := c.healthy()
	for _, key := range keys {
		half := sendCommand("orders", key)
		half.Set("sysFlag", "4")
		half.Set("properties", "TRAN_MSG\x01true\x02PGROUP\x01pg\x02KEYS\x01"+key+"\x02")
		sent = append(sent, c.call(leader, half))
	}
	return sent
}

// commit ends a transaction as its producer does, with the offsets from the response to its half message.
func (c *crowded) commit(sent *remoting.Command) {
	_, phyOffset, err := record.ParseMessageID(sent.GetString("msgId"))
	if err != nil {
		c.t.Fatal(err)
	}
	end := &remoting.Command{Code: remoting.RequestEndTransaction}
	end.Set("producerGroup", "pg")
	end.Set("tranStateTableOffset", sent.GetString("queueOffset"))
	end.Set("commitLogOffset", fmt.Sprint(phyOffset))
	end.Set("commitOrRollback", fmt.Sprint(remoting.TransactionCommit))
	end.Set("msgId", sent.GetString("msgId"))
	c.call(c.healthy(), end)
}

// TestAForcedDeletionGivesOpenTransactionsUp follows more than one batch of transactions through two forced deletions.
// The first deletion comes while sends are refused, and leaves copies. The second deletion takes the copies.
func TestAForcedDeletionGivesOpenTransactionsUp(t *testing.T) {
	t.Parallel()
	c := startCrowded(t)
	s := c.shell
	s.run("", "topic create orders --queues 1")
	s.run("", "topic create filler --queues 1")
	var keys []string
	for i := range 300 {
		keys = append(keys, fmt.Sprintf("payment-%03d", i))
	}
	sent := c.openTransactions(keys...)
	c.filler(300)

	c.fillTo(83)
	eventually(t, c.logs, "deleted messages that had not expired")
	c.fillTo(55)
	c.restart()
	eventually(t, s.output("transaction list --state given-up"), "300 given up and 0 open")
	if status := s.output("cluster status")(); strings.Contains(status, "deleted unread") {
		t.Errorf("transactions that have copies count as lost:\n%s", status)
	}
	list := s.run("", "transaction list --state given-up", "payment-007")
	id := regexp.MustCompile(`(?m)^(\w+) .* payment-007`).FindStringSubmatch(list)[1]
	s.run("", "transaction commit --topic orders "+id)
	c.commit(sent[123])
	s.run("", "consume --topic orders --group ledger --from first --max 2", "payment-007", "payment-123")

	c.filler(300)
	c.fillTo(76)
	eventually(t, s.output("cluster status"), `deleted unread.* 298 of transactions that were given up`)
	eventually(t, c.metrics, `topic="TRANS_CHECK_MAX_TIME_TOPIC",consumer_group="",reason="disk"} 298`)
}

// The open transactions take 12 % of the disk, and sends resume only if a part of that space is freed.
func TestManyOpenTransactionsDoNotKeepADiskFull(t *testing.T) {
	t.Parallel()
	c := startCrowded(t)
	s := c.shell
	s.run("", "topic create orders --queues 1")
	c.openTransactions(slices.Repeat([]string{strings.Repeat("k", 15_000)}, 400)...)
	s.run("newest\n", "produce --topic orders")

	c.fillTo(83)
	eventually(t, c.logs, "deleted messages that had not expired")
	eventually(t, c.metrics, "(raftmq_disk_pressure 2.*){3}")
	s.run("later\n", "produce --topic orders")
	s.run("", "consume --topic orders --group ledger --from first --max 2", "newest", "later")
	eventually(t, s.output("cluster status"), `deleted unread.* \d+ of open transactions`)
}

// TestOnlyAForcedDeletionTakesATransactionWithoutACopy damages a half message on all nodes, so that no node can repair
// or copy it.
func TestOnlyAForcedDeletionTakesATransactionWithoutACopy(t *testing.T) {
	t.Parallel()
	c := startCrowded(t)
	s := c.shell
	s.run("", "topic create orders --queues 1")
	s.run("", "topic create filler --queues 1")
	c.openTransactions("damaged-payment")
	c.filler(300)
	for _, dir := range c.dirs {
		damageText(t, filepath.Join(dir, "store", "commitlog", fmt.Sprintf("%020d", 0)), "damaged-payment")
	}

	c.fillTo(55)
	s.run("", "config set file-reserved-time 1s")
	const waits = "the deletion of old segments waits for the copies of open transactions"
	eventually(t, c.logs, "(so their deletion waits.*){10}")
	eventually(t, s.output("cluster status"), waits+".*cannot be read")

	c.fillTo(76)
	eventually(t, s.output("cluster status"), "deleted unread.* 1 of open transactions")
	eventually(t, func() string { return fmt.Sprint(strings.Contains(s.output("cluster status")(), waits)) }, "false")
}

// damageText waits until a file has a text, and overwrites the first byte of that text.
func damageText(t *testing.T, path, text string) {
	var at int
	eventually(t, func() string {
		content, err := os.ReadFile(path)
		at = bytes.Index(content, []byte(text))
		return fmt.Sprintf("found: %t, error: %v", at >= 0, err)
	}, "found: true")
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte("?"), int64(at)); err != nil {
		t.Fatal(err)
	}
}
