package drill

import (
	"encoding/json"
	"fmt"
	"time"

	"raftmq/transport/adminclient"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// transactionDrills are incidents of transactions.
func transactionDrills() []Drill {
	return []Drill{{
		Name:  "transaction",
		About: "a producer opens a transaction and never decides it",
		Signs: []Sign{{Alert: "RaftMQTransactionsGivenUp", status: `transactions were given up`}},
		flags: []string{"--transaction-timeout", "1s", "--transaction-check-interval", "1s",
			"--transaction-check-max", "1"},
		cause: leaveTransaction,
	}}
}

// leaveTransaction acts as a producer that ignores its checks.
func leaveTransaction(s *site) (cure func()) {
	producer := client.NewCluster(s.cluster.ClientAddrs())
	s.atEnd(func() { _ = producer.Close() })
	beat := remoting.HeartbeatData{ClientID: s.clientName("till")}
	beat.ProducerDataSet = []remoting.ProducerData{{GroupName: "till"}}
	half := &remoting.Command{Code: remoting.RequestSendMessageV2, Body: []byte("paid")}
	for i, value := range []string{"till", topic, "TBW102", "1", "0", "4", fmt.Sprint(time.Now().UnixMilli()), "0",
		"TRAN_MSG\x01true\x02PGROUP\x01till\x02"} {
		half.Set(string(rune('a'+i)), value)
	}
	for _, cmd := range []*remoting.Command{{Code: remoting.RequestHeartBeat, Body: beat.Encode()}, half} {
		_, err := producer.InvokeLeader(s.limited(), cmd)
		s.must(err)
	}
	return func() {
		out, err := s.try("", "transaction", "list", "--state", "given-up", "--json")
		s.must(err)
		var list adminclient.Transactions
		s.must(json.Unmarshal([]byte(out), &list))
		for _, t := range list.Items {
			s.raftmq("transaction", "commit", "--topic", t.Topic, t.ID)
		}
	}
}
