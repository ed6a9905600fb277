package backup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// goldenPoint is version 1 before compression. Backups are kept for years.
const goldenPoint = `raftmq point 1
{"format":"raftmq backup","version":1,"clusterId":"c1","clusterName":"C","brokerName":"B",` +
	`"mappedFileSizeCommitLog":4096,"id":"b1","time":"2026-05-07T01:02:03Z","node":"n2","raftmqVersion":"0.1.0",` +
	`"level":1,"raftIndex":9,"raftTerm":2,"logMin":4096,"logEnd":9000}
log/c1_00000000000000004096_00000000000000008192_00000002
log/c1_00000000000000008192_00000000000000009000_00000003

the

head`

func compress(t testing.TB, plain string) []byte {
	z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	must(t, err)
	return z.EncodeAll([]byte(plain), nil)
}

func TestPointFormat(t *testing.T) {
	m := sampleManifest()
	for i, f := range m.Segments {
		m.Segments[i] = newPiece("c1", f.Offset, f.end(), f.CRC32C).File
	}
	object, err := encodePoint(*m, []byte("the\n\nhead"))
	must(t, err)
	z, err := zstd.NewReader(nil)
	must(t, err)
	defer z.Close()
	if plain, err := z.DecodeAll(object, nil); err != nil || string(plain) != goldenPoint {
		t.Errorf("%s, %v", plain, err)
	}
	got, head, err := decodePoint(compress(t, goldenPoint))
	must(t, err)
	if got.Snapshot = m.Snapshot; fmt.Sprint(got) != fmt.Sprint(m) || string(head) != "the\n\nhead" {
		t.Errorf("%+v, %q", got, head)
	}
	const name = "20260507T010203.000Z_c1_9_4096_9000_manual_e3069283"
	written := nameOf(m, m.BrokerGroupID, true, []byte("123456789"))
	if p, ok := parsePoint(name); !ok || written != name || p != m.point(name, true) {
		t.Errorf("%+v, %s", p, written)
	}
	for _, c := range []struct {
		old, with string
		want      error
	}{
		{"point 1", "point 2", errBackupVersion},
		{"raftmq point", "other", errBackup},
		{"log/c1", "../c1", errBackup},
		{"9000_", "8192_", errBackup},
	} {
		object := compress(t, strings.Replace(goldenPoint, c.old, c.with, 1))
		if _, _, err := decodePoint(object); !errors.Is(err, c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// TestGoldenPoint opens what "cluster backup" of version 0.4 has written after two messages. Never write it again.
func TestGoldenPoint(t *testing.T) {
	to := newMemory()
	for file, name := range map[string]string{
		"point": "points/20261227T002712.275Z_423d07a61d04daeb_7_0_333_manual_4d67bb3d",
		"piece": "log/423d07a61d04daeb_00000000000000000000_00000000000000000333_c11befbd",
	} {
		data, err := os.ReadFile("testdata/" + file + ".golden")
		must(t, err)
		to.objects[name] = data
	}
	b, log, err := read(t.Context(), to, Choice{})
	must(t, err)
	_, hasTopic := b.Saved.Tables.Topic("golden")
	if !hasTopic || b.Level != 6 || !bytes.Contains(log, []byte("first")) || !bytes.Contains(log, []byte("second")) {
		t.Errorf("%+v, log %q", b.Manifest, log)
	}
}

func FuzzPoint(f *testing.F) {
	f.Add(goldenPoint)
	f.Add("raftmq point 1\n{}\n\n")
	f.Add("20260507T010203.000Z_c1_9_4096_9000_auto_e3069283")
	f.Fuzz(func(t *testing.T, plain string) {
		parsePoint(plain)
		_, _, _ = decodePoint([]byte(plain))
		m, head, err := decodePoint(compress(t, plain))
		if err != nil {
			return
		}
		_ = m.Check()
		if again, err := encodePoint(*m, head); err == nil {
			got, gotHead, err := decodePoint(again)
			if err != nil || fmt.Sprint(got.Segments) != fmt.Sprint(m.Segments) || !bytes.Equal(gotHead, head) {
				t.Fatalf("%+v became %+v, %v", m, got, err)
			}
		}
	})
}

func TestOnlyADamagedManifestIsPassedOverBesideRestorePoints(t *testing.T) {
	c, to := newCluster(), newMemory()
	daily(t, 1, c, to, true, nil)
	must(t, to.Put(t.Context(), ManifestFile, []byte("damaged")))
	if points, err := Points(t.Context(), to); len(points) != 1 || err != nil {
		t.Errorf("beside a damaged manifest: %+v, %v", points, err)
	}
	to.refuse("get", ManifestFile)
	if points, err := Points(t.Context(), to); !errors.Is(err, errFault) {
		t.Errorf("beside a manifest that cannot be read: %+v, %v", points, err)
	}
}
