package nemesis

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"hash/crc64"
	"os"
	"path/filepath"

	"raftmq/jepsen/cluster"
	"raftmq/transport/api"
)

// MakeDifferent stops a node and changes the permission of a topic in its snapshot, with all checksums right. After its
// next start the node differs from the others as if it had applied something else. It must know the topic already.
func MakeDifferent(ctx context.Context, n *cluster.Node, topic string) error {
	if err := n.Admin(ctx, api.TakeSnapshot.Code, struct{}{}, nil); err != nil {
		return fmt.Errorf("nemesis: snapshot of %s: %w", n.ID, err)
	}
	if err := n.Stop(ctx); err != nil {
		return err
	}
	snapshots, _ := filepath.Glob(filepath.Join(n.DataDir, "raft", "snapshots", "*", "state.bin"))
	if len(snapshots) == 0 {
		return fmt.Errorf("nemesis: %s has no snapshot", n.ID)
	}
	path := snapshots[len(snapshots)-1]
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	const fixed = 12 // magic, length
	size := int(binary.BigEndian.Uint32(b[8:]))
	head := b[fixed : fixed+size]
	_, rest, _ := bytes.Cut(head, fmt.Appendf(nil, `"topicName":%q`, topic))
	i := bytes.Index(rest, []byte(`"perm":6`))
	if i < 0 {
		return fmt.Errorf("nemesis: the snapshot of %s has no writable topic %s: %.2000s", n.ID, topic, head)
	}
	rest[i+len(`"perm":`)] = '4'
	binary.BigEndian.PutUint32(b[fixed+size:], crc32.Checksum(head, crc32.MakeTable(crc32.Castagnoli)))
	if err := os.WriteFile(path, b, 0o644); err != nil {
		return err
	}
	return fixSnapshotSum(filepath.Join(filepath.Dir(path), "meta.json"), b)
}

// fixSnapshotSum writes the checksum of a changed snapshot into Raft's description of it.
func fixSnapshotSum(meta string, snapshot []byte) error {
	raw, err := os.ReadFile(meta)
	if err != nil {
		return err
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(raw, &fields); err != nil {
		return err
	}
	sum := binary.BigEndian.AppendUint64(nil, crc64.Checksum(snapshot, crc64.MakeTable(crc64.ECMA)))
	if fields["CRC"], err = json.Marshal(sum); err != nil {
		return err
	}
	if raw, err = json.Marshal(fields); err != nil {
		return err
	}
	return os.WriteFile(meta, raw, 0o644)
}
