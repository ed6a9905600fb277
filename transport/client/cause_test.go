package client

import (
	"fmt"
	"testing"

	"raftmq/transport/remoting"
)

func TestTheCauseDoesNotDependOnTheWording(t *testing.T) {
	for resp, want := range map[*remoting.Command]string{
		remoting.RefusalWith(remoting.CauseNoUsers, 1, "access control: other words"): remoting.CauseNoUsers,
		remoting.RefusalWith(remoting.CauseAccessDenied, 16, "other words"):           remoting.CauseAccessDenied,

		// Release 0.4 sends these.
		{Code: 1, Remark: "this cluster has no users: start its nodes"}: remoting.CauseNoUsers,
		{Code: 16, Remark: "access control: user u is disabled"}:        remoting.CauseAccessDenied,
		{Code: 16, Remark: "quota q is used up"}:                        "",
	} {
		if got, _ := CauseOf(fmt.Errorf("wrapped: %w", ErrorOf(0, resp))); got != want {
			t.Errorf("%q has the cause %q, want %q", resp.Remark, got, want)
		}
	}
}
