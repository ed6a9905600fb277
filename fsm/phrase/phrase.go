// Package phrase has the parts of error texts that are wire format. Released nodes and tools search a response's remark
// for them, because its code does not say enough. So a phrase never changes, and an error that means it is built from
// its constant. All other wording is free. A new distinction gets a field or a code, not a phrase.
package phrase

// These tell the meanings of SERVICE_NOT_AVAILABLE apart (remoting.UnavailableOf).
const (
	// Stopping ends the remark of a node that has stored nothing because it is stopping.
	Stopping = " This node is stopping."

	// LeadershipLost, OutcomeUnknown and CommandFailed mean that the request may have been carried out.
	LeadershipLost = "leadership lost while the entry was in flight"
	OutcomeUnknown = "the outcome is unknown"
	CommandFailed  = "The command failed on this node"

	// Gateway begins the remark of a gateway that has not reached a leader in time.
	Gateway = "raftmq gateway: "

	// DiskFull and MajorityFull mean that the leader has stored nothing, and would refuse the request again.
	DiskFull     = "the broker's disk is full"
	MajorityFull = "no majority could store"
)

const (
	// AccessDenied begins each refusal of access control, whose code also stands for a closed topic or a full quota.
	AccessDenied = "access control: "
	// NoRule ends the refusal of a request that the node's access control does not know.
	NoRule = "has no rule"
	// NoUsers is in the response to a request about users if the cluster has no security folder.
	NoUsers = "has no users"
	// SnapshotNotYet is a follower's response to a snapshot whose log it still fetches. Raft carries errors as text.
	SnapshotNotYet = "raftnode: not yet, this node still fetches what belongs to the snapshot"
)

// HiddenQueues begins the refusal to remove queues that hold messages. Release 0.4 has no field for that.
const HiddenQueues = "its queues"

// These are in the refusals of release 0.4 that concern a setting. Later releases send the setting's key instead, and
// are free in their wording.
const (
	AboutMessageType = "the type"
	AboutRetention   = "retention"
	AboutStandby     = "standby"
	AboutRetryPolicy = "groupRetryPolicy"
	AboutMode        = "a mode"
)

// AttributeIs is the format of the words before the reason for which an attribute of request 17 is refused.
const AttributeIs = "attribute %s is %.40q: "

// VotersDown and StartVoters enclose the ids, separated by spaces, in a node's report that some voters are down.
const (
	VotersDown  = "voters down: ["
	StartVoters = "]; start them; "
)
