package processtest

import (
	"fmt"
	"path/filepath"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// Flink's sink sends a commit to its name server, which may be a node of any broker group. The commit names no topic,
// so only the broker group with the half message can check the user's permission.
func TestACommitReachesTheBrokerGroupThatItNames(t *testing.T) {
	t.Parallel()
	c := startSecuredGroups(t)
	a, b := c.nodes[0], c.nodes[1]
	admin := " " + c.at("a") + " --credentials " + filepath.Join(c.dir, "s", "tools.yml")
	c.says(true, "topic create T --queues 1 --on b"+admin)
	reader := c.user("reader", "acl set --topic T --allow sub")
	writer := c.user("writer", "acl set --topic T --allow pub")
	c.call(b, writer, nil, remoting.RequestGetTopicConfig, "", "topic", "T")
	ask := func(n *groupNode, as client.Credentials, want int32, cmd *remoting.Command) *remoting.Command {
		t.Helper()
		ctx := client.With(t.Context(), client.Options{Credentials: as})
		conn, err := client.Dial(ctx, n.addr())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		resp, err := conn.Invoke(ctx, cmd.Clone())
		if err != nil || resp.Code != want {
			t.Fatalf("%s gets %+v, want code %d: %v", as.AccessKey, resp, want, err)
		}
		return resp
	}
	half := ask(b, writer, remoting.ResponseSuccess, remoting.NewRequest(remoting.RequestSendMessage, []byte("order"),
		"producerGroup", "p", "topic", "T", "defaultTopic", "TBW102", "defaultTopicQueueNums", "1", "queueId", "0",
		"sysFlag", "4", "bornTimestamp", "1", "flag", "0", "properties", "TRAN_MSG\x01true\x02PGROUP\x01p\x02"))
	_, offset, err := record.ParseMessageID(half.GetString("msgId"))
	if err != nil {
		t.Fatal(err)
	}
	commit := remoting.NewRequest(remoting.RequestEndTransaction, nil, "bname", "b", "producerGroup", "p",
		"tranStateTableOffset", half.GetString("queueOffset"), "commitLogOffset", fmt.Sprint(offset),
		"commitOrRollback", "8", "fromTransactionCheck", "true", "msgId", half.GetString("msgId"))
	ask(a, reader, remoting.ResponseNoPermission, commit)
	ask(a, writer, remoting.ResponseSuccess, commit)
	c.says(true, "consume --topic T --group g --max 1"+admin, "order")
}
