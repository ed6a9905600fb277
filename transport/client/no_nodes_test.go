package client

import (
	"testing"

	"raftmq/transport/api"
)

func TestAnOperationWithoutANodeFails(t *testing.T) {
	if err := Operate(t.Context(), nil, api.ResumeSweep, api.Empty{}, &api.Empty{}); err == nil {
		t.Error("the operation has succeeded although no node has got it")
	}
}
