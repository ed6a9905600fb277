//go:build !raftmq_portable

package platform

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestSyncfsIsEnough(t *testing.T) {
	for release, want := range map[string]bool{
		"3.10.0-1160.el7.x86_64":   false,
		"4.18.0-553.el8_10.x86_64": false,
		"4.19.91-27.al7.x86_64":    false,
		"5.4.0-200-generic":        false,
		"5.7.19":                   false,
		"5.8.0":                    true,
		"5.10.0-33-amd64":          true,
		"6.1-rc3":                  true,
		"10.0.1":                   true,
		"":                         false,
		"unknown":                  false,
	} {
		if got := syncfsIsEnough(release, unix.EXT4_SUPER_MAGIC); got != want {
			t.Errorf("%q: %v, want %v", release, got, want)
		}
	}
	if syncfsIsEnough("6.8.0", unix.FUSE_SUPER_MAGIC) {
		t.Error("syncfs is trusted on FUSE")
	}
}
