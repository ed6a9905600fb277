package backup

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
)

// Healthy-Means-Restorable: an idle leader notices each kind of loss, claims no age meanwhile, and uploads again.
func TestTheLeaderReadsItsBackup(t *testing.T) {
	for name, harm := range map[string]func(to *memory, object string){
		"changed":  func(to *memory, object string) { to.objects[object][5] ^= 1 },
		"missing":  func(to *memory, object string) { delete(to.objects, object) },
		"archived": func(to *memory, object string) { to.archived[object] = true },
	} {
		for _, dir := range []string{pieceDir, pointDir} {
			t.Run(name+" in "+dir, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, to := newCluster(), newMemory()
					c.grow(0, 9000)
					b, _ := lead(t, c, to, 0)
					object := to.names(dir)[0]
					to.change(func() { harm(to, object) })
					failing(to, "put")
					pass(c, 61, false)
					alarmed(t, b, object)
					pass(c, 100, false)
					alarmed(t, b, errFault.Error())
					failing(to, "")
					pass(c, 10, false)
					s := b.Status()
					olderIsArchived := name == "archived" && dir == pointDir
					if s.Age != 0 || strings.Contains(fmt.Sprint(s.Err), "lifecycle rule") != olderIsArchived {
						t.Errorf("%+v", s)
					}
					restores(t, to, Choice{}, c)
				})
			})
		}
	}
}

func TestABackupThatCannotBeReadIsNotHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, to := newCluster(), newMemory()
		b, _ := lead(t, c, to, 0)
		failing(to, "get")
		pass(c, 100, true)
		alarmed(t, b, "cannot be read")
		failing(to, "")
		pass(c, 5, true)
		healthy(t, b)
	})
}

func TestChecksAreBoundedAndCoverAllPieces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, to, reads := newCluster(), newMemory(), map[string]int{}
		c.grow(0, 3*readObjects*int(c.segment))
		to.fault = func(verb, name string) (bool, error) {
			if verb == "get" && strings.HasPrefix(name, pieceDir) {
				reads[name]++
			}
			return true, nil
		}
		lead(t, c, to, 0)
		for checks := 1; checks <= 3; checks++ {
			to.change(func() {
				if len(reads) != checks*readObjects {
					t.Errorf("%d checks have read %d pieces", checks, len(reads))
				}
			})
			pass(c, 60, false)
		}
	})
}

func TestACheckOfTheNewestRestorePointEndsAfter16MiB(t *testing.T) {
	c, to := newCluster(), newMemory()
	c.segment, c.log = 1<<20, make([]byte, 17<<20)
	run := &Transfer{From: c, To: to}
	write(t, run)
	var v verifier
	reads := to.watch("get", pieceDir)
	for _, want := range []int{16, 1} {
		must(t, v.check(t.Context(), run))
		if got := len(reads()); got != want {
			t.Errorf("%d pieces were read, want %d", got, want)
		}
	}
}
