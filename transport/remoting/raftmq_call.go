package remoting

// RequestForwardedCall carries a gRPC call from the node that has the client to the leader. The body of the request
// and of its answer mean nothing to remoting. Answer 14 says that the node does not lead and has done nothing.
const RequestForwardedCall int32 = 9080

// Ext fields of RequestForwardedCall. A call that may wait has an id. A request with only that id cancels the call.
const (
	CallField   = "call"
	CallIDField = "callId"
)
