package config

import "testing"

// TestFolderNamedByNumber: the first raftmq read names in its file as YAML numbers, and its folders have these names.
func TestFolderNamedByNumber(t *testing.T) {
	for _, tc := range []struct {
		folder, configured string
		ok                 bool
	}{
		{"7", "007", true}, {"1.1", "1.10", true}, {"31", "0x1f", true}, {"1000", "1e3", true}, {"007", "007", true},
		{"007", "7", false}, {"n7", "n07", false}, {"8", "007", false},
	} {
		cfg := Node{DataDir: t.TempDir(), NodeID: tc.folder, ClusterName: "C", BrokerName: "B"}
		open := func() error {
			f, err := cfg.OpenFolder()
			if err != nil {
				return err
			}
			return f.Lock.Close()
		}
		if err := open(); err != nil {
			t.Fatal(err)
		}
		cfg.NodeID = tc.configured
		if err := open(); (err == nil) != tc.ok || tc.ok && cfg.NodeID != tc.folder {
			t.Errorf("folder of %s, configured %s: %s, %v", tc.folder, tc.configured, cfg.NodeID, err)
		}
	}
}
