package keys

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestEndsWithTheCertificateOrItsAuthority(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "security")
	if err := Create(dir, []Node{{ID: "n1", Hosts: []string{"127.0.0.1"}}}); err != nil {
		t.Fatal(err)
	}
	node := filepath.Join(dir, "n1")
	a, err := readAuthority(dir)
	if err != nil {
		t.Fatal(err)
	}
	early := *a.certificate
	early.NotAfter = time.Now().Add(48 * time.Hour).Truncate(time.Second)
	short, err := sign(&early, &early, a.key.Public(), a.key)
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		authorities []byte
		ends        time.Time // zero: with the node's certificate
	}{
		"a lasting authority":     {authorities: encodeCertificate(a.certificate)},
		"one that expires sooner": {encodeCertificate(short), short.NotAfter},
		"that one, and renewed":   {authorities: append(encodeCertificate(short), encodeCertificate(a.certificate)...)},
	} {
		if err := os.WriteFile(filepath.Join(node, authorityFile), tc.authorities, 0o644); err != nil {
			t.Fatal(err)
		}
		f, err := Read(node)
		if err != nil {
			t.Fatal(err)
		}
		if tc.ends.IsZero() {
			tc.ends = f.Certificate.Leaf.NotAfter
		}
		if !f.Ends.Equal(tc.ends) {
			t.Errorf("%s: it ends at %v, want %v", name, f.Ends, tc.ends)
		}
	}
	if ends := (*Keyring)(nil).CertificateEnds(); !ends.IsZero() {
		t.Errorf("without a folder it ends at %v", ends)
	}
}
