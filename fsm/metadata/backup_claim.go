package metadata

import (
	"encoding/json"

	"raftmq/fsm/command"
)

const backupClaimKey = "claim"

// BackupClaim records that a broker group keeps its continuous backup in a place. The leader renews the claim
// regularly, so a copy of the data folders soon has fewer renewals than the original's restore points
// (Copy-Harms-Nothing).
type BackupClaim struct {
	BrokerGroupID string `json:"clusterId"`
	Place         string `json:"place"`
	Renewals      uint64 `json:"renewals"`
	// RaftIndex and Generation are those of a restore point which the leader has written to the place. The place is
	// recognized by having that restore point or a later one. Release 0.5 neither writes nor reads these fields.
	RaftIndex  uint64 `json:"raftIndex,omitempty"`
	Generation string `json:"generation,omitempty"`
}

// BackupClaim returns the zero value if no leader has claimed a place.
func (t *catalog) BackupClaim() BackupClaim {
	var claim BackupClaim
	text, _ := t.own.get(BackupNamespace, backupClaimKey)
	if json.Unmarshal([]byte(text), &claim) != nil {
		return BackupClaim{}
	}
	return claim
}

// Put returns the change that stores the claim. It needs command.LevelBackupClaims.
func (c BackupClaim) Put() command.KVPut {
	text, _ := json.Marshal(c) // Strings and a number cannot fail.
	return command.KVPut{Namespace: BackupNamespace, Key: backupClaimKey, Value: string(text)}
}
